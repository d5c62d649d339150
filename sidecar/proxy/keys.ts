/**
 * The header Idempotency-Key at the proxy (docs/use/proxy.md#keys-at-the-proxy). The proxy can't tell who a user is, and
 * a credential may change between a request and its retry. So the credential decides only who may read a stored response,
 * and the key alone decides whether the request runs.
 */

import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import {
  isFailedLogin,
  keyIn,
  KeyRounds,
  refusal,
  storedKeyOf,
  type EarlierResponse,
  type KeyRound,
  type StoredResponse,
  type WholeResponse,
} from "../../node/enlist/request-rules.ts";
import { headerOf } from "./headers.ts";
import type { HeldRequest } from "./held.ts";
import type { ProxyOptions } from "./options.ts";

/** What the proxy stores: a response with the hash of its owner. Version 1 has that of its tenant, if any. */
export type StoredAtProxy =
  | (StoredResponse & { readonly tenant?: string })
  | (Omit<Extract<StoredResponse, { request: string }>, "version"> & { readonly version: 2; readonly owner: string });

type Response = Exclude<StoredAtProxy, { kind: "refused" }>;
export type RoundOutcome = { readonly answer: WholeResponse } | { readonly stored: StoredAtProxy };

export interface KeyPorts {
  /** @returns the value under a key, without taking that key; undefined: there is none */
  lookUp(key: string): Promise<StoredAtProxy | undefined>;
  /** Waits for the request's turn, and runs it under the round's key unless `first` has an answer. */
  run(round: OwnedRound, first: () => Promise<RoundOutcome | null>): Promise<RoundOutcome>;
}

export interface OwnedRound extends Pick<KeyRound, "key" | "whileRunning"> {
  readonly valueOf: (response: WholeResponse) => StoredAtProxy;
}

/** Whose request it is. Each field is empty if the request does not name it. */
export interface KeyOwner {
  readonly credential: string;
  /** The hash of the header of --key-tenant, which is a part of the key. */
  readonly tenant: string;
  /** The hash of the host's name, if there is no --key-tenant. */
  readonly host: string;
}

const CARRIED_OUT = refusal(
  422,
  "KEY_REUSED",
  "A request with this Idempotency-Key and this content was carried out, under another credential or host name. Only its sender can read its response. Do not send it again with a new key.",
);

export function ownerOf(
  request: IncomingMessage,
  { keyUser, keyTenant }: Pick<ProxyOptions, "keyUser" | "keyTenant">,
): KeyOwner {
  const credential = keyUser === null ? "public" : (headerOf(request, keyUser) ?? "");
  const header = keyTenant === undefined ? "host" : keyTenant;
  const value = header === null ? "" : (headerOf(request, header) ?? "");
  const name = header === "host" ? nameIn(value) : value;
  const hash = name === "" ? "" : hashOf(name);
  return keyTenant === undefined ? { credential, tenant: "", host: hash } : { credential, tenant: hash, host: "" };
}

export class KeyedRequests {
  private readonly rounds = new KeyRounds();

  /** @throws what the ports throw */
  async answer(
    { request, body }: HeldRequest,
    header: string,
    owner: KeyOwner,
    ports: KeyPorts,
  ): Promise<WholeResponse> {
    const keyed = new KeyedRequest(keyIn(header) ?? "", owner, ports);
    for (let level = 0; ; level += 1) {
      const answer = await this.rounds.answer<WholeResponse | null>({
        header,
        user: keyed.nameAt(level),
        method: request.method ?? "",
        target: request.url ?? "",
        contentType: headerOf(request, "content-type") ?? "",
        readBody: () => body,
        run: (round) => keyed.run(round),
      });
      if (answer !== null) return answer;
    }
  }
}

class KeyedRequest {
  private readonly key: string;
  private readonly owner: KeyOwner;
  private readonly ownerHash: string;
  private readonly ports: KeyPorts;
  /** Empty: no round has begun. */
  private fingerprint = "";

  constructor(key: string, owner: KeyOwner, ports: KeyPorts) {
    this.key = key;
    this.owner = owner;
    this.ownerHash = hashOf(`${key}\n${owner.credential}\n${owner.host}`);
    this.ports = ports;
  }

  /**
   * A key first has a name of its own. Another owner's other request goes on under a name with that request, and after the
   * failed logins of others under one with its owner too. No credential begins with a line break.
   */
  nameAt(level: number): string {
    return ["", this.owner.tenant, ...[this.fingerprint, this.ownerHash].slice(0, level)].join("\n");
  }

  /** @returns the answer null: the name belongs to another request */
  async run(round: KeyRound): Promise<{ readonly answer: WholeResponse | null } | EarlierResponse> {
    const isFirst = this.fingerprint === "";
    this.fingerprint = round.request;
    const valueOf: OwnedRound["valueOf"] = ({ status, headers, body }) => {
      const stored = round.valueOf({ status, headers: () => headers, bytes: () => body });
      return stored.kind === "refused" ? stored : { ...stored, version: 2, owner: this.ownerHash };
    };
    const outcome = await this.ports.run({ ...round, valueOf }, async () => (isFirst ? this.findElsewhere() : null));
    if ("answer" in outcome) return outcome;
    const { stored } = outcome;
    if (stored.version !== 2) return { stored, mayRun: true };
    if (stored.owner === this.ownerHash) return { stored: { ...stored, version: 1 } as StoredResponse, mayRun: true };
    return { answer: this.isCarriedOut(stored) ? CARRIED_OUT : null };
  }

  private isCarriedOut({ request, status }: Response): boolean {
    return request === this.fingerprint && !isFailedLogin(status);
  }

  /** The request that has taken the key's first name may have expired before this one. */
  private async findElsewhere(): Promise<RoundOutcome | null> {
    const [second, earlier] = await Promise.all([this.responseUnder(this.nameAt(1)), this.findEarlier()]);
    return second !== null && !isFailedLogin(second.status) ? { stored: second } : earlier;
  }

  /** Releases up to 0.24.0 have the credential in a key's name, and the tenant too if another one has come first. */
  private async findEarlier(): Promise<RoundOutcome | null> {
    const { credential, tenant, host } = this.owner;
    const place = tenant + host;
    // Their proxy has given browsers this cookie, which outlasts a logout, and so must not show a response.
    const cookies = credential.split(/;\s*/);
    const lasting = cookies.find((each) => each.startsWith("nemcon-user="));
    const user = lasting === undefined ? credential : cookies.filter((each) => each !== lasting).join("; ");
    for (const name of lasting === undefined ? [user] : [user, lasting]) {
      const first = await this.responseUnder(name);
      const isOwn = first?.version === 1 && (place === "" || (first.tenant ?? place) === place);
      const own = first === null || isOwn ? first : await this.responseUnder(`${name}\n${place}`);
      if (own !== null && name === user) return { stored: own };
      const others = own ?? (tenant === "" ? first : null);
      if (others !== null && this.isCarriedOut(others)) return { answer: CARRIED_OUT };
    }
    return null;
  }

  private async responseUnder(name: string): Promise<Response | null> {
    for (let round = 0; ; round += 1) {
      const stored = await this.ports.lookUp(`${storedKeyOf(this.key, name)}:${round}`);
      if (stored?.kind !== "refused") return stored ?? null;
    }
  }
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}

/** A port or an address tells replicas apart, and a retry may go to another replica. */
function nameIn(host: string): string {
  const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
  return name === "localhost" || isIP(name.replaceAll(/[[\]]/g, "")) !== 0 ? "" : name;
}
