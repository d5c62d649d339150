/** Runs the contract against one implementation, on a real server. */

import { setTimeout as delay } from "node:timers/promises";
import { createConnection } from "mariadb";
import { Client } from "pg";
import { describe, expect, test } from "vitest";
import type { EnlistOptions } from "../../node/enlist/index.ts";
import { until } from "../support/databases/cluster.ts";
import { sharedCoordinator, sharedServer, takeMessages } from "../support/enlist/servers.ts";
import { shared } from "../support/shared.ts";
import { isPostgres, type ServerKind } from "../support/database-servers.ts";
import { outboxDefinition } from "../support/outbox.ts";
import { isAmong, rules, type ContractCase, type Implementations } from "./cases.ts";
import { PLANNED_ABORT, play, requestsOf, type Played, type Stage } from "./play.ts";
import type { Puppet } from "./puppet.ts";
import { inSoak, inTurns } from "../support/counts.ts";

export const TABLES = {
  stock: "id int PRIMARY KEY, free int CHECK (free >= 0), version int DEFAULT 0",
  booking: "room int, guest int",
  room: "id int PRIMARY KEY",
  seen: "n int",
};
/** On MySQL and MariaDB. No locking clause in a statement reaches the reads of these. */
const STORED_CODE = [
  "CREATE VIEW booked AS SELECT count(*) AS n FROM booking",
  "CREATE FUNCTION bookings() RETURNS int READS SQL DATA BEGIN DECLARE n int; SELECT count(*) INTO n FROM booking; RETURN n; END",
  "CREATE PROCEDURE book(guest int) IF bookings() = 0 THEN INSERT INTO booking VALUES (7, guest); END IF",
  `CREATE PROCEDURE wait_and_book(guest int) BEGIN DO bookings(); UPDATE room SET id = id; CALL book(guest); END`,
  "CREATE TABLE claim (guest int)",
  "CREATE TRIGGER books AFTER INSERT ON claim FOR EACH ROW IF bookings() = 0 THEN INSERT INTO booking VALUES (7, NEW.guest); END IF",
  "CREATE TABLE review (body text, FULLTEXT (body))",
];
export const ROWS = ["INSERT INTO stock (id, free) VALUES (1, 10), (2, 20)", "INSERT INTO room VALUES (7)"];
const WAITERS = {
  // The guard's first attempt waits for a millisecond, which does not count.
  postgres: "SELECT count(*) FROM pg_locks WHERE NOT granted AND waitstart < clock_timestamp() - interval '5 ms'",
  mariadb:
    "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'INNODB_ROW_LOCK_CURRENT_WAITS'",
  mysql: "SELECT count(DISTINCT requesting_engine_transaction_id) FROM performance_schema.data_lock_waits",
};

async function judgeOf(kind: ServerKind, url: string) {
  if (!isPostgres(kind)) {
    const db = await createConnection(`${url.replace(/^\w+/, "mariadb")}?rowsAsArray=true`);
    return { rows: (sql: string) => db.query<unknown[][]>(sql), end: () => db.end() };
  }
  const db = new Client(url);
  await db.connect();
  return { rows: async (text: string) => (await db.query({ text, rowMode: "array" })).rows, end: () => db.end() };
}

export type StartPuppet = (
  url: string,
  caller: Pick<EnlistOptions, "client" | "participant">,
  coordinatorUrl: string,
) => Promise<Puppet>;

/** @returns what makes a database with its participant and its puppet, which the tests of a file share */
export function sharedStages(kind: ServerKind) {
  const [server, coordinator] = [sharedServer(kind), sharedCoordinator()];
  return (name: string, start: StartPuppet, flags = {}, moreOfAddress = "") =>
    shared(`contract-${kind}-${name}`, async () => {
      const participant = `${kind.replace("-", "")}${name}`;
      const schema = Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`);
      if (!isPostgres(kind)) schema.push(...STORED_CODE);
      if ("outbox" in flags) schema.push(outboxDefinition(isPostgres(kind) ? "postgres" : "mariadb"));
      await server().create(participant, ...schema, "CREATE INDEX by_room ON booking (room)");
      const url = server().urlOf(participant);
      const database = isPostgres(kind) ? url : `${url}?collation=utf8mb4_unicode_ci${moreOfAddress}`;
      const times = { "times.lockWaitMs": "60000", "times.statementMs": "120000" };
      const served = await coordinator().serve(participant, { database, ...times, ...flags });
      const { client } = served;
      const [judge, puppet] = await Promise.all([judgeOf(kind, url), start(url, { client, participant }, served.url)]);
      const number = async (sql: string) => Number((await judge.rows(sql))[0]?.[0]);
      const countWaiters = () => number(WAITERS[kind.replace("newest-", "") as keyof typeof WAITERS]);
      const run = async (
        given: ContractCase,
        joined: readonly number[],
        isShared = false,
        caller?: Stage["caller"],
      ) => {
        for (const sql of [...Object.keys(TABLES).map((table) => `DELETE FROM ${table}`), ...ROWS])
          await judge.rows(sql);
        const played = await play({ puppet, client, participant, isShared, caller, countWaiters }, given, joined);
        while (!served.isIdle()) await delay(1);
        const holds = async () => (await number(`SELECT ${given.holds ?? "true"}`)) === 1;
        if ("outbox" in flags)
          await until("the outbox is empty", async () => (await number("SELECT count(*) FROM outbox")) === 0);
        const sent = given.sent && (await takeMessages(client, participant));
        // Hooks run in their order, and the last one of each case makes its condition true.
        if (given.steps.some((step) => / (AFTER COMMIT|ON ABORT) /.test(step))) await until(`${given.holds}`, holds);
        const tables: Record<string, string[]> = {};
        for (const table of Object.keys(TABLES))
          tables[table] = (await judge.rows(`SELECT * FROM ${table}`)).map(String).toSorted();
        return { played, tables, sent, holds: await holds() };
      };
      return {
        run,
        client,
        participant,
        puppet,
        rows: judge.rows,
        isIdle: served.isIdle,
        close: () => Promise.all([puppet.close(), judge.end(), served.close()]),
      };
    });
}

export type SharedStage = ReturnType<ReturnType<typeof sharedStages>>;

/** Every choice of the requests that have tickets. The choice of none shows that the case's code is right by itself. */
export function choicesOf(given: ContractCase): number[][] {
  const all = requestsOf(given);
  if (given.calls !== undefined || given.sent !== undefined || given.holds === undefined) return [all];
  const optional = all.filter((request) => !given.joined.includes(request));
  return optional.reduce(
    (choices, request) => [...choices, ...choices.map((each) => [...each, request])],
    [given.joined],
  );
}

/** Fails unless the case ends as it allows, with these requests joined. */
export async function expectCase(
  stage: SharedStage,
  implementation: Implementations,
  given: ContractCase,
  joined: readonly number[],
) {
  const { played, tables, sent, holds } = await stage().run(given, joined, implementation === "shared");
  const story = JSON.stringify({ joined, played, tables });
  expect(sent, story).toEqual(given.sent);
  const aborted = played.find(({ outcome }) => outcome !== "committed" && outcome !== PLANNED_ABORT);
  if (aborted !== undefined) {
    expect(isAmong(implementation, given.aborts?.in), `It must commit: ${story}`).toBe(true);
    expect(aborted.outcome).toMatch(new RegExp(given.aborts!.cause, "i"));
    if (played.length === 1) {
      const untouched = await stage().run({ ...given, steps: [], calls: undefined }, []);
      expect(tables).toEqual(untouched.tables);
      return;
    }
  }
  expect(holds, `${given.holds} must hold: ${story}`).toBe(true);
  if (given.retried !== true && !isAmong(implementation, given.retried))
    expect(
      played.filter(({ runs }) => runs > 1),
      `Nothing may run twice: ${story}`,
    ).toEqual([]);
  if (given.holds !== undefined) return;
  const plain = await stage().run(given, []);
  const answersOf = (all: Played[]) => all.map(({ answers }) => answers);
  expect([answersOf(played), tables]).toEqual([answersOf(plain.played), plain.tables]);
}

export function databasesOf(implementation: Implementations): string[] {
  if (isAmong(implementation, ["xa"])) return ["mysql", "xa"];
  return implementation === "mysql" ? ["mysql"] : ["postgres"];
}

/** The isolation anomalies, whose names end like `(G1a)`, and the cases for messages and after-commit work. */
const isAlikeEverywhere = (given: ContractCase): boolean =>
  given.database === undefined && (given.sent !== undefined || /\([A-Z][\w-]+\)$/.test(given.case));

/** A package that runs the whole contract on both servers plays those cases on one of them, and in the soak on both. */
export function shareOf(server: "postgres" | "mysql", all = rules): typeof rules {
  const hasTurn = inTurns(server, ["postgres", "mysql"]);
  return all.map((rule) => ({ ...rule, cases: rule.cases.filter((each) => !isAlikeEverywhere(each) || hasTurn()) }));
}

export function describeContract(stage: SharedStage, implementation: Implementations, chosen = rules): void {
  const databases = databasesOf(implementation);
  for (const { rule, cases } of chosen) {
    const own = cases.filter(({ database }) => database === undefined || databases.includes(database));
    if (own.length > 0)
      describe(`rule: ${rule}`, () => {
        test.for(own.map((each) => [each.case, each] as const))("%s", async ([, given]) => {
          // The choice of none says more about a case than about a package, so outside the soak only Node makes it.
          const isMade = (joined: number[]) => joined.length > 0 || inSoak || isAmong(implementation, ["own", "mysql"]);
          const choices = choicesOf(given);
          for (const joined of choices.length > 1 ? choices.filter(isMade) : choices)
            await expectCase(stage, implementation, given, joined);
        });
      });
  }
}
