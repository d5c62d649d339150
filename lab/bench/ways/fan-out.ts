/**
 * Sends the same statements directly to three servers that know nothing of each other: what remains of a transaction
 * without coordination. The frames are those of links between nodes, so that only the protocol differs.
 */

import type { Envelope } from "../../../runtime/engine/index.ts";
import { connectLink, decodeFrame, encodeEnvelopes, type LinkSocket } from "../../../runtime/link/index.ts";
import { packWork } from "../../../runtime/values/index.ts";
import { houseOperation } from "./messages.ts";
import type { Tell, Way } from "./way.ts";

interface Open {
  left: number;
  why: string;
  readonly tell: Tell;
}

/** @param servers the servers' addresses by the participant's name */
export function fanOutWay(servers: ReadonlyMap<string, string>): Way {
  const open = new Map<string, Open>();
  const lanes = new Map([...servers].map(([name, address]) => [name, new Lane(address, open)]));
  let last = 0;
  return {
    isLost: () => lanes.values().some(({ isLost }) => isLost),
    submit: ({ branches }, tell) => {
      last += 1;
      const transaction = `fan.0001.${last.toString(36).padStart(8, "0")}`;
      open.set(transaction, { left: branches.length, why: "", tell });
      for (const { participant, operations } of branches)
        lanes.get(participant)?.send({
          transaction,
          protocol: "2pc",
          body: { kind: "commit-one-phase", token: null, workCount: 0, work: packWork(operations.map(houseOperation)) },
        });
    },
  };
}

/** The link to one server. */
class Lane {
  isLost = false;
  private readonly link: Promise<LinkSocket>;
  private readonly open: Map<string, Open>;
  private waiting: Envelope[] = [];

  constructor(address: string, open: Map<string, Open>) {
    this.open = open;
    this.link = this.connect(address);
  }

  private async connect(address: string): Promise<LinkSocket> {
    const link = await connectLink(address);
    link.admit();
    link.listener = {
      onFrame: ({ rows }) => this.onFrame(rows),
      onMessage: () => undefined,
      onLost: ({ message }) => this.lost(message),
    };
    return link;
  }

  /** Transactions that the answers of one frame start are sent together in one frame, without delay. */
  send(envelope: Envelope): void {
    if (this.waiting.length === 0) void this.link.then((link) => this.flush(link));
    this.waiting.push(envelope);
  }

  private flush(link: LinkSocket): void {
    for (const rows of encodeEnvelopes(this.waiting))
      link.writeFrame({ version: 1, sequence: 0, latestBegin: 0, heard: [], rows });
    this.waiting = [];
  }

  private onFrame(rows: Uint8Array): void {
    for (const { transaction, body } of decodeFrame(rows).envelopes) {
      const entry = this.open.get(transaction);
      if (entry === undefined || body.kind !== "one-phase-result") continue;
      if (body.outcome === "aborted") entry.why = body.reason;
      entry.left -= 1;
      if (entry.left > 0) continue;
      this.open.delete(transaction);
      entry.tell(entry.why === "" ? "committed" : "unknown", entry.why);
    }
  }

  private lost(why: string): void {
    this.isLost = true;
    const lost = [...this.open.values()];
    this.open.clear();
    for (const { tell } of lost) tell("unknown", why);
  }
}
