/** A file with parts, and the connection of its application. */

import Database from "better-sqlite3";
import { expect, onTestFinished } from "vitest";
import type { SqliteSettings } from "../../../../../participant/resources/sqlite/statements/settings.ts";
import type { PartAct, PartScript } from "../../../../../runtime/base/values/index.ts";
import { runAsPart } from "../../../../support/parts.ts";
import { Bench, describeAnswer, id, voteOf } from "../bench.ts";

interface PartsApplication {
  readonly bench: Bench;
  readonly own: Database.Database;
  readonly scripts: Map<number, PartScript>;
  readonly act: (transaction: number, part: PartAct, mayWait?: boolean) => string;
  readonly open: (transaction: number, mayWait?: boolean, blocksCommit?: boolean) => string;
  readonly handle: (transaction: number, request: string | (() => unknown)) => string;
  readonly close: (transaction: number, rows: string) => string;
  readonly request: (transaction: number, handler: string | (() => unknown)) => string;
  readonly vote: (transaction: number) => ReturnType<typeof voteOf>;
  readonly commit: (transaction: number) => void;
}

export function application(schema: string, settings: SqliteSettings = {}): PartsApplication {
  const bench = new Bench(schema, "cheapest", "refused", { parts: "allowed", ...settings });
  const own = new Database(bench.file, { timeout: 0 });
  onTestFinished(() => {
    own.close();
    bench.close();
  });
  const act = (transaction: number, part: PartAct, mayWait = false): string => {
    const { resolve } = bench;
    bench.resolve = (work) => ({ ...work, part });
    const answer = bench.work(id(transaction), 1, [], mayWait);
    bench.resolve = resolve;
    return describeAnswer(answer);
  };
  const scripts = new Map<number, PartScript>();
  const open = (transaction: number, mayWait = false, blocksCommit = false): string => {
    scripts.delete(transaction);
    return act(
      transaction,
      { kind: "open", blocksCommit, onOpened: (script) => void scripts.set(transaction, script) },
      mayWait,
    );
  };
  const handle = (transaction: number, request: string | (() => unknown)): string =>
    runAsPart(own, scripts.get(transaction)!, typeof request === "string" ? () => own.exec(request) : request);
  const close = (transaction: number, rows: string): string => act(transaction, { kind: "close", rows });
  /** A whole request. @returns "ok", or why it has failed */
  const request = (transaction: number, handler: string | (() => unknown)): string => {
    const opened = open(transaction);
    return opened === "ok" ? close(transaction, handle(transaction, handler)) : opened;
  };
  const vote = (transaction: number) => voteOf(bench.prepare(id(transaction), null));
  const commit = (transaction: number): void => {
    expect(vote(transaction)).toBe("yes");
    expect(bench.commit(id(transaction))).toEqual([{ kind: "applied", outcome: "ok" }]);
  };
  return { bench, own, scripts, act, open, handle, close, request, vote, commit };
}
