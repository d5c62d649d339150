/**
 * A server for the comparison without coordination. All requests that have arrived by a turn are executed in one SQLite
 * transaction with one forced write, and then answered in one frame. There are no votes, locks, journal or decisions.
 */

import type { Statement } from "better-sqlite3";
import type { Envelope } from "../../../../runtime/engine/index.ts";
import { decodeFrame, encodeEnvelopes, type LinkSocket } from "../../../../runtime/link/index.ts";
import { serve } from "../../../../runtime/port/index.ts";
import { packResults, unpackWork, type OperationResult, type SqlOperation } from "../../../../runtime/values/index.ts";
import { openStore, type BenchStore } from "./store.ts";

class FanOutServer {
  private readonly store: BenchStore;
  private readonly statements = new Map<string, Statement>();
  private readonly waiting = new Map<LinkSocket, Envelope[]>();

  constructor(file: string) {
    this.store = openStore(file);
  }

  accept(link: LinkSocket): void {
    link.admit();
    link.listener = {
      onFrame: ({ rows }) => this.onFrame(link, rows),
      onMessage: () => undefined,
      onLost: () => void this.waiting.delete(link),
    };
  }

  private onFrame(link: LinkSocket, rows: Uint8Array): void {
    // After the event loop's poll phase, as in nemcon's own turns, so that one turn has everything that has arrived
    // by then.
    if (this.waiting.size === 0) setImmediate(() => this.turn());
    const arrived = decodeFrame(rows).envelopes;
    const waiting = this.waiting.get(link);
    if (waiting === undefined) this.waiting.set(link, [...arrived]);
    else waiting.push(...arrived);
  }

  private turn(): void {
    const turn = [...this.waiting];
    this.waiting.clear();
    const answers: [LinkSocket, Envelope[]][] = [];
    this.store.commit(() => {
      for (const [link, envelopes] of turn)
        answers.push([link, envelopes.flatMap((envelope) => this.answerTo(envelope))]);
    });
    for (const [link, envelopes] of answers)
      for (const rows of encodeEnvelopes(envelopes))
        link.writeFrame({ version: 1, sequence: 0, latestBegin: 0, heard: [], rows });
  }

  private answerTo({ transaction, protocol, body }: Envelope): Envelope[] {
    if (body.kind !== "commit-one-phase" || body.work === null) return [];
    const results = unpackWork(body.work).operations.flatMap((operation) =>
      operation.kind === "sql" ? [this.run(operation)] : [],
    );
    return [
      {
        transaction,
        protocol,
        body: { kind: "one-phase-result", outcome: "committed", result: packResults(results) },
      },
    ];
  }

  private run({ statement: sql, parameters, expectRows }: SqlOperation): OperationResult {
    let statement = this.statements.get(sql);
    if (statement === undefined) this.statements.set(sql, (statement = this.store.database.prepare(sql)));
    const { changes } = statement.run(parameters);
    if (expectRows !== null && changes !== expectRows) throw new Error(`${sql} changed ${changes} rows`);
    return { rowsAffected: changes, columns: [], rows: [] };
  }
}

export const methods = {
  /** Starts the server. @returns its address */
  serve: async ({ file }: { readonly file: string }): Promise<string> => {
    const server = new FanOutServer(file);
    const { address } = await serve({
      address: "127.0.0.1:0",
      services: [],
      linked: [{ names: [], links: server }],
    });
    return address;
  },
};
