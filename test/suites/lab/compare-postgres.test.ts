/** What a comparison reads from a real PostgreSQL: who holds locks, and whether the books fit the clients' answers. */

import { tmpdir } from "node:os";
import pg from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Transfers } from "../../../lab/compare/loads/transfers.ts";
import { WatchedDatabase } from "../../../lab/compare/postgres/database.ts";
import { ComparedPostgres, requirePostgres } from "../../../lab/compare/postgres/server.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";

const [port = 0] = await freePorts(1);
const database = new WatchedDatabase("bank", new ComparedPostgres(await requirePostgres("This test"), port, tmpdir()));
beforeAll(() => database.start(["2pc", "judged"]), 120_000);
afterAll(() => database.server.close());

const ENTRY = "INSERT INTO entry VALUES (1, 1, 0);";
const patiently = { timeout: 60_000 };

test("a crash ends the locks of open work, while prepared work keeps them until the decision is applied", async () => {
  const session = new pg.Client(database.urlFor("2pc")).on("error", () => undefined);
  await session.connect();
  await session.query(`BEGIN; SAVEPOINT s; ${ENTRY} PREPARE TRANSACTION 'nc1:owner:T/1'`);
  await session.query(`BEGIN; ${ENTRY}`);
  // By the participant's trace, the branch has ended before the crash.
  const decided = { transaction: "T", protocol: "2pc", node: "bank", preparedMs: Date.now(), endedMs: Date.now() };
  const locks = () =>
    database.locks.lockTimes([decided]).toSorted((a, b) => a.transaction.localeCompare(b.transaction));
  await expect.poll(locks, patiently).toMatchObject([{ transaction: "T", untilMs: null }, { untilMs: null }]);
  await database.crash();
  const crashedMs = Date.now();
  await database.restart();
  expect(locks()[0]?.untilMs).toBeNull();
  expect(locks()[1]?.untilMs).toBeLessThanOrEqual(crashedMs);
  await database.rows("COMMIT PREPARED 'nc1:owner:T/1'");
  await expect.poll(() => locks()[0]?.untilMs ?? 0, patiently).toBeGreaterThan(crashedMs);
  expect(locks()).toHaveLength(2);
});

test.each([
  ["committed", ENTRY, null],
  ["committed", "", "no bank has it"],
  ["refused", ENTRY, "bank has it"],
  ["committed", ENTRY + ENTRY, "twice"],
  ["committed", `${ENTRY} INSERT INTO entry VALUES (2, 1, 0)`, "nobody submitted"],
  ["committed", `${ENTRY} UPDATE account SET balance = 1 WHERE id = 7`, "account 7 of bank differs"],
] as const)("a transfer was %s, and the database ran %j: the judge finds %s", async (kind, planted, found) => {
  await database.rows(`SET search_path = judged; DELETE FROM entry; UPDATE account SET balance = 0; ${planted}`);
  const transfers = new Transfers("judged", [database], 1, 1);
  const judge = transfers.begin();
  const outcome =
    kind === "refused" ? { kind, reason: "OVERLOADED" } : { kind, transaction: "T", results: {}, heuristic: false };
  judge.hear(transfers.next().answered(outcome));
  expect((await judge.verdict()).violations).toEqual(found === null ? [] : [expect.stringContaining(found)]);
});
