/** What callers need to be allowed to do, for each method of the API. */

import {
  Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { NemconError } from "../../base/errors/index.ts";
import { toServiceError } from "./status.ts";
import type { PeerCertificate } from "../index.ts";

/** `operate`: to end transactions manually, and to change who belongs to the cluster. */
export const rights = ["submit", "read", "operate"] as const;
export type Right = (typeof rights)[number];

const submit = ["submit"] as const;
const read = ["read"] as const;
const operate = ["operate"] as const;
/** Who submits a transaction may ask what became of it. */
const ask = ["submit", "read"] as const;

/** One of the rights is enough. Methods that are not here, such as health, are for everybody. */
export const rightsOfMethods: Readonly<Record<string, readonly Right[]>> = {
  "/nemcon.v1.Coordinator/Begin": submit,
  "/nemcon.v1.Coordinator/Commit": submit,
  "/nemcon.v1.Coordinator/Abort": submit,
  "/nemcon.v1.Coordinator/Join": submit,
  "/nemcon.v1.Coordinator/Leave": submit,
  "/nemcon.v1.Coordinator/KeepOpen": submit,
  "/nemcon.v1.Coordinator/Submit": submit,
  "/nemcon.v1.Coordinator/SubmitStream": submit,
  // It has only methods that need this right.
  "/nemcon.v1.Coordinator/CallStream": submit,
  "/nemcon.v1.Coordinator/GetTransaction": ask,
  "/nemcon.v1.Coordinator/ListTransactions": read,
  "/nemcon.v1.Coordinator/WatchTransactions": read,
  // Messages are given to a consumer, and others don't get them meanwhile.
  "/nemcon.v1.Messages/ReadMessages": submit,
  "/nemcon.v1.Messages/StreamMessages": submit,
  "/nemcon.v1.Messages/FreeMessages": submit,
  "/nemcon.v1.Messages/ListTopics": read,
  "/nemcon.v1.Messages/ListParked": read,
  "/nemcon.v1.Participant/Execute": submit,
  "/nemcon.v1.Participant/Query": ask,
  "/nemcon.v1.Participant/ListBranches": read,
  "/nemcon.v1.Participant/AwaitLock": submit,
  "/nemcon.v1.Operator/ListInDoubt": ["read", "operate"],
  "/nemcon.v1.Operator/ListMembers": ["read", "operate"],
  "/nemcon.v1.Operator/ListAcceptors": ["read", "operate"],
  "/nemcon.v1.Operator/ListCommitted": ["read", "operate"],
  "/nemcon.v1.Console/Describe": ["read", "operate"],
  "/nemcon.v1.Console/FindTransactions": ["read", "operate"],
  "/nemcon.v1.Operator/AbortTransaction": operate,
  "/nemcon.v1.Operator/Resolve": operate,
  "/nemcon.v1.Operator/Forget": operate,
  "/nemcon.v1.Operator/Reconfigure": operate,
  "/nemcon.v1.Operator/Retire": operate,
};

/** What a caller shows of itself. */
export interface Credentials {
  /** undefined: the connection has no TLS, or the caller has no certificate. */
  readonly certificate: PeerCertificate | undefined;
  /** The header of this name, which may have a token; empty: there is none. */
  readonly authorization: string;
}

/**
 * Throws if a caller has none of these rights.
 *
 * @returns the caller's name; null: none is known
 * @throws NemconError CALLER_REFUSED
 */
export type Authorize = (credentials: Credentials, needed: readonly Right[]) => string | null;

/** By the metadata of a call: a caller can't write into this map, as it could into the metadata. */
const identities = new WeakMap<Metadata, string>();

/** The name of a call's caller; null: none is known. */
export function identityOf({ metadata }: { readonly metadata?: Metadata }): string | null {
  return metadata === undefined ? null : (identities.get(metadata) ?? null);
}

/** Empty metadata for a call that came on a stream. It has the stream's caller. */
export function metadataWithin(stream: { readonly metadata?: Metadata }): Metadata {
  const metadata = new Metadata();
  const name = identityOf(stream);
  if (name !== null) identities.set(metadata, name);
  return metadata;
}

/** In the metadata of a call that a participant passes on: who asked the participant. Names may have any letters. */
const ASKED_BY = "nemcon-caller-bin";

/** The metadata of a call that is passed on. @param caller who asked this node; empty: nobody is known */
export function metadataFor(caller: string): Metadata {
  const metadata = new Metadata();
  metadata.set(ASKED_BY, Buffer.from(caller));
  return metadata;
}

/** For whom a node passes the call on; null: it says nobody. Only what a node says counts: callers can write it, too. */
export function askedBy({ metadata }: { readonly metadata?: Metadata }): string | null {
  const [name] = metadata?.get(ASKED_BY) ?? [];
  return name === undefined ? null : String(name);
}

interface OpenCall {
  readonly call: ServerInterceptingCallInterface;
  /** @throws NemconError CALLER_REFUSED */
  readonly check: () => void;
}

/** Ends the calls of callers without the right, and notes who the others are. */
export class CallerChecks {
  private readonly authorize: Authorize;
  /** Calls that may last for long. */
  private readonly open = new Set<OpenCall>();

  constructor(authorize: Authorize) {
    this.authorize = authorize;
  }

  readonly interceptor: ServerInterceptor = ({ path, requestStream, responseStream }, call) => {
    let opened: OpenCall | null = null;
    return new ServerInterceptingCall(call, {
      start: (next) => {
        next({
          onReceiveMetadata: (metadata, pass) => {
            const check = (): string | null => {
              const certificate = call.getAuthContext().sslPeerCertificate;
              const authorization = String(metadata.get("authorization")[0] ?? "");
              return this.authorize({ certificate, authorization }, rightsOfMethods[path] ?? []);
            };
            try {
              const name = check();
              if (name !== null) identities.set(metadata, name);
            } catch (thrown) {
              call.sendStatus(toServiceError(NemconError.from(thrown)));
              return;
            }
            if (requestStream || responseStream) this.open.add((opened = { call, check }));
            pass(metadata);
          },
          // gRPC calls this at every end, also after a status was sent.
          onCancel: () => {
            if (opened !== null) this.open.delete(opened);
          },
        });
      },
    });
  };

  /** Ends the open calls of those who have lost the right: it has changed what callers may do. */
  again(): void {
    for (const { call, check } of this.open)
      try {
        check();
      } catch (thrown) {
        call.sendStatus(toServiceError(NemconError.from(thrown)));
      }
  }
}
