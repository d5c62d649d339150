/** Tables get a new column while a participant is down, or under load: every transaction that was told committed is there. */

import SqliteDatabase from "better-sqlite3";
import { afterEach, expect, test } from "vitest";
import { Cluster, eventually, progresses } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

const WORKERS = 24;
/** Before the change of the table, and after it. */
const ORDERS = inSoak ? 500 : 2 * WORKERS;

let cluster: Cluster | null = null;
afterEach(() => cluster?.close());

const tables = `CREATE TABLE orders (id TEXT PRIMARY KEY, customer INTEGER NOT NULL, created TEXT NOT NULL DEFAULT (datetime('now')))`;

test.each([
  ["stopped under load", "SIGTERM", "not"],
  ["stopped while its coordinator hangs for a moment", "SIGTERM", "for a moment"],
  ["stopped while its coordinator hangs", "SIGTERM", "all the time"],
  ["killed while its coordinator hangs", "SIGKILL", "all the time"],
  ["left running", null, "not"],
] as const)("a participant is %s, its table gets a column, and nothing is lost", async (_how, signal, hangs) => {
  // In a second its prepared branches would ask the other bank, which may know the decision.
  const participantArgs = hangs === "all the time" ? ["--times-stop-ms", "500"] : [];
  const opened = await Cluster.open({ participantArgs });
  cluster = opened;
  const { banks, client, coordinator } = opened;
  const [server] = opened.participants;
  const database = new SqliteDatabase(banks[0]!.file, { timeout: 5_000 });
  database.exec(tables);
  await opened.start();

  const told = { committed: new Set<string>(), aborted: new Set<string>() };
  const over = new AbortController();
  const worker = async (_: unknown, number: number): Promise<void> => {
    for (let count = 0; !over.signal.aborted; count += 1) {
      const order = `${number}-${count}`;
      const submit = client.submit({
        branches: [
          {
            participant: "bank-a",
            operations: [{ sql: "INSERT INTO orders (id, customer) VALUES (?, ?)", parameters: [order, number] }],
          },
          {
            participant: "bank-b",
            operations: [{ sql: "UPDATE checking SET balance = balance - 1 WHERE customer = ?", parameters: [number] }],
          },
        ],
      });
      // A busy machine may refuse an order, which must then be missing like an aborted one.
      const outcome = await submit.catch((error: unknown) => {
        expect(error).toMatchObject({ reason: "OVERLOADED" });
        return { kind: "aborted", reason: "OVERLOADED", detail: "" } as const;
      });
      if (outcome.kind === "committed" || outcome.kind === "aborted") told[outcome.kind].add(order);
      if (outcome.kind === "aborted") expect(outcome.reason, outcome.detail).not.toBe("STATEMENT_FAILED");
    }
  };
  const more = async (count: number): Promise<void> => {
    const wanted = told.committed.size + count;
    await progresses("orders are committed", () => told.committed.size, wanted, 30_000);
  };
  const working = Promise.all(Array.from({ length: WORKERS }, worker));
  await more(ORDERS);
  const held = (): number =>
    database.prepare<[], number>("SELECT count(*) FROM nemcon_held WHERE keys <> '[]'").pluck().get() ?? 0;
  if (hangs !== "not")
    await eventually("it hangs while branches are prepared", async () => {
      coordinator.signal("SIGSTOP");
      // By its answer it has taken what the coordinator sent before.
      await opened.open();
      if (held() > 0) return true;
      coordinator.signal("SIGCONT");
      return false;
    });
  if (signal !== null) server!.signal(signal);
  if (hangs === "for a moment") coordinator.signal("SIGCONT");
  if (signal !== null) await server!.ended;
  // A clean stop waits for decisions, and names what is left.
  const isLeft = hangs === "all the time";
  if (signal !== null) expect(held() > 0).toBe(isLeft);
  expect(/prepared branches have not heard their decision/.test(server!.stderr)).toBe(isLeft && signal === "SIGTERM");
  database.exec("ALTER TABLE orders ADD COLUMN note TEXT");
  if (signal !== null) expect(await server!.start()).toBe(true);
  if (isLeft) coordinator.signal("SIGCONT");
  await more(ORDERS);
  over.abort();
  await working;
  await opened.settled();

  const present = new Set(database.prepare<[], string>("SELECT id FROM orders").pluck().all());
  database.close();
  expect([...told.committed].filter((order) => !present.has(order))).toEqual([]);
  expect([...told.aborted].filter((order) => present.has(order))).toEqual([]);
  expect(opened.said()).not.toMatch(/outside-write|heuristic/);
});
