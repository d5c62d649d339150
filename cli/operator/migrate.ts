/** `nemcon operator migrate FILE... -- COMMAND`: runs a migration tool while no branch is prepared in the SQLite files. */

import { existsSync, statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { MigrationDrain, type MigrationObstacle } from "../../participant/resources/sqlite/migration/drain.ts";
import { isError, NemconError, usage } from "../../runtime/base/errors/index.ts";
import { realFile } from "../../runtime/journal/index.ts";
import { Child, codeOf } from "../../runtime/host/process/index.ts";
import { databaseKindOf } from "../../runtime/base/values/index.ts";
import type { Output } from "../output.ts";
import type { Shell } from "../shell.ts";
import { splitOperands } from "./migrate-operands.ts";

export interface Migration {
  /** The files, and then the command. */
  readonly operands: readonly string[];
  readonly timeoutMs: number;
}

/** One wait for all files. */
interface Wait {
  readonly startMs: number;
  readonly timeoutMs: number;
  readonly output: Output;
  readonly stop: AbortSignal;
}

const POLL_MS = 20;
const PROGRESS_MS = 1_000;

/** @throws NemconError MIGRATION_BLOCKED, DATABASE_UNUSABLE, USAGE, or what is wrong with the journal */
export async function migrate(shell: Shell, { operands, timeoutMs }: Migration): Promise<void> {
  const { databases, command } = splitOperands(operands, shell.commandLine);
  const [program = "", ...args] = command;
  if (databases.some((each) => databaseKindOf(each) !== "sqlite" || (existsSync(each) && !statSync(each).isFile())))
    throw usage("Name an SQLite file. On a database server, a migration waits for prepared branches by itself.");
  if (program === "") throw usage("Give a command, such as nemcon operator migrate orders.db -- alembic upgrade head.");
  const stop = new AbortController();
  let child: Child | null = null;
  shell.onSignal((signal) => {
    if (child === null) shell.exitCode = codeOf(signal);
    else child.pass(signal);
    stop.abort();
  });
  const wait = { startMs: performance.now(), timeoutMs, output: shell.output, stop: stop.signal };
  const drains = new Map<string, MigrationDrain>();
  try {
    for (const [file, database] of inLockOrder(databases))
      drains.set(
        database,
        onFile(database, () => new MigrationDrain(file)),
      );
    // A branch in one file may wait for the participant of another file, which writes nothing once it is handed over.
    for (const [database, drain] of drains) await untilClear(database, () => drain.stopVotes(), wait);
    for (const [database, drain] of drains) await untilClear(database, () => drain.advance(), wait);
    if (stop.signal.aborted) return;
    // Prisma's own lock needs every other connection closed. This command keeps two migrations apart in its place.
    child = new Child(program, args, { PRISMA_SCHEMA_DISABLE_ADVISORY_LOCK: "1" });
    shell.exitCode = await child.ended;
  } finally {
    for (const drain of drains.values()) drain.release();
  }
  const missing = databases.find((database) => !existsSync(database));
  if (shell.exitCode === 0 && missing !== undefined)
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `The command has run, but there is no database ${missing}. If it has migrated another file, that file was not protected: correct the path, and check nemcon operator in-doubt.`,
    );
}

/** Each real file once, with its given name. All commands lock in this order, so that no two wait for each other. */
function inLockOrder(databases: readonly string[]): [file: string, database: string][] {
  const byFile = new Map(databases.map((database) => [onFile(database, () => realFile(database)), database]));
  return [...byFile].toSorted(([one], [other]) => (one < other ? -1 : 1));
}

async function untilClear(
  database: string,
  look: () => MigrationObstacle | null,
  { startMs, timeoutMs, output, stop }: Wait,
): Promise<void> {
  let shown = "";
  try {
    while (!stop.aborted) {
      const obstacle = onFile(database, look);
      if (obstacle === null) return;
      const { cause, advice } = explain(obstacle);
      const waitedMs = performance.now() - startMs;
      if (obstacle.kind === "unserved" || waitedMs >= timeoutMs)
        throw new NemconError("MIGRATION_BLOCKED", `${database} was not migrated, since ${cause}. ${advice}`);
      if (waitedMs >= PROGRESS_MS && cause !== shown) {
        output.step(`Waiting, since ${cause}.`);
        shown = cause;
      }
      await delay(POLL_MS);
    }
  } finally {
    output.status("");
  }
}

function explain(obstacle: MigrationObstacle): { readonly cause: string; readonly advice: string } {
  switch (obstacle.kind) {
    case "other-migration":
      return { cause: "another migration is running", advice: "Try again later, or raise --timeout-ms." };
    case "other-writer":
      return { cause: "another program holds the write lock", advice: "End its transaction, or raise --timeout-ms." };
    case "ungated":
      return {
        cause: "the participant is still starting",
        advice: "Try again when it serves.",
      };
    case "prepared":
      return {
        cause: preparedText(obstacle.transactions),
        advice: "See what is missing for a decision: nemcon operator in-doubt. Then try again.",
      };
    case "unserved":
      return {
        cause: `${preparedText(obstacle.transactions)} and the participant is down`,
        advice: "A migration could lose committed rows. Start the participant, and run this command while it runs.",
      };
    default:
      return obstacle satisfies never;
  }
}

function preparedText([first, ...others]: readonly string[]): string {
  return `the transaction ${first} ${others.length === 0 ? "is" : `and ${others.length} more are`} prepared`;
}

function onFile<Result>(database: string, act: () => Result): Result {
  try {
    return act();
  } catch (cause) {
    if (cause instanceof NemconError || !isError(cause)) throw cause;
    throw new NemconError(
      "DATABASE_UNUSABLE",
      `${database} was not migrated: ${cause.message}. Check the path, and that this user may write the database and its directory.`,
      { cause },
    );
  }
}
