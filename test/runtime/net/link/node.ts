/** A node with links in this process, that keeps what happens to it for a test to wait on. */

import { once, EventEmitter } from "node:events";
import type { PeerRole, Envelope, JournalPosition } from "../../../../runtime/engine/index.ts";
import { defaultKeepalive, ownMachine, type Keepalive, type Security } from "../../../../runtime/net/index.ts";
import {
  Links,
  type PeerAdmission,
  type PeerIdentity,
  type LinkOptions,
  type LinkTuning,
  type Peer,
  type RefusedPeer,
  type ControlMessage,
} from "../../../../runtime/net/link/index.ts";
import { serve, type RunningServer } from "../../../../runtime/net/port/index.ts";

/** What happened, in order. */
export type Happening =
  | { readonly kind: "heard"; readonly positions: readonly JournalPosition[] }
  | { readonly kind: "envelopes"; readonly from: string; readonly envelopes: readonly Envelope[] }
  | { readonly kind: "side"; readonly from: string; readonly item: ControlMessage }
  | { readonly kind: "up"; readonly peer: Peer }
  | { readonly kind: "down"; readonly peer: Peer }
  | { readonly kind: "refused"; readonly refused: RefusedPeer };

export interface NodeOptions extends Partial<PeerIdentity> {
  readonly accepts?: readonly PeerRole[];
  readonly admit?: (peer: PeerIdentity) => PeerAdmission;
  readonly security?: Security;
  readonly tuning?: Partial<LinkTuning>;
  readonly lastSequence?: () => number;
  readonly heard?: () => readonly JournalPosition[];
  readonly latestBegin?: () => number;
}

export class TestNode {
  private readonly name: string;
  private readonly security: Security;
  readonly links: Links;
  readonly happened: Happening[] = [];
  readonly logged: string[] = [];
  /** Names of the fields of log lines, beside those that every line has. */
  readonly loggedFields = new Set<string>();
  /** The reasons in log lines, in order. */
  readonly loggedReasons: unknown[] = [];
  readonly warned: string[] = [];
  private readonly bell = new EventEmitter();
  private server: RunningServer | null = null;

  constructor(node: string, role: PeerRole, options: NodeOptions = {}) {
    const {
      accepts,
      admit,
      tuning,
      security = ownMachine,
      lastSequence = () => 0,
      heard = () => [],
      latestBegin = () => 0,
      ...rest
    } = options;
    const identity: PeerIdentity = {
      cluster: "test",
      node,
      role,
      log: `log-of-${node}`,
      sequence: 0,
      starts: [{ incarnation: 1, boot: 1, sequence: 0 }],
      software: "nemcon test",
      address: "",
      ...rest,
    };
    const log = (fields: object, text: string): void => {
      this.logged.push(text);
      for (const name of Object.keys(fields)) this.loggedFields.add(name);
      if ("reason" in fields) this.loggedReasons.push(fields.reason);
    };
    const base: LinkOptions = {
      identity,
      security,
      accepts: accepts ?? [role === "coordinator" ? "participant" : "coordinator"],
      sequence: lastSequence,
      heard,
      latestBegin,
      admit: admit ?? (() => ({ ok: true })),
      log: {
        info: log,
        warn: (fields, text) => {
          this.warned.push(text);
          log(fields, text);
        },
      },
      events: {
        onHeard: (positions) => this.note({ kind: "heard", positions }),
        onEnvelopes: (from, envelopes) => this.note({ kind: "envelopes", from, envelopes }),
        onControl: (from, item) => this.note({ kind: "side", from, item }),
        onUp: (peer) => this.note({ kind: "up", peer }),
        onDown: (peer) => this.note({ kind: "down", peer }),
        onRefused: (refused) => this.note({ kind: "refused", refused }),
      },
    };
    this.name = base.identity.node;
    this.security = security;
    this.links = new Links(tuning === undefined ? base : { ...base, tuning });
  }

  /** Serves on a free port, or the one given. */
  async listen(port = 0, keepalive: Keepalive = defaultKeepalive): Promise<string> {
    this.server = await serve({
      keepalive,
      address: `127.0.0.1:${port}`,
      services: [],
      security: this.security,
      linked: [{ names: [this.name, `service-of-${this.name}`], links: this.links }],
    });
    return this.server.address;
  }

  async close(): Promise<void> {
    this.links.close();
    await this.server?.shutdown(0);
  }

  /** The next happening of the kind that fits, from those not yet taken; all before it are passed over. */
  async next<K extends Happening["kind"]>(
    kind: K,
    fits: (happening: Extract<Happening, { kind: K }>) => boolean = () => true,
  ): Promise<Extract<Happening, { kind: K }>> {
    for (;;) {
      while (this.happened.length > 0) {
        const happening = this.happened.shift()!;
        if (happening.kind === kind && fits(happening as Extract<Happening, { kind: K }>))
          return happening as Extract<Happening, { kind: K }>;
      }
      await once(this.bell, "happened");
    }
  }

  private note(happening: Happening): void {
    this.happened.push(happening);
    this.bell.emit("happened");
  }
}
