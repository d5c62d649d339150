/** What `enlist` refuses before any request. */

import { Client, Pool } from "pg";
import { expect, test } from "vitest";
import { checkOptions } from "../../../node/enlist/options.ts";
import { enlist, enlistSqlite } from "../../../node/enlist/index.ts";

const client = { join: String } as never;
const withMethods = (names: string) => Object.fromEntries(names.split(" ").map((name) => [name, String]));

test("each option takes only its own values, or undefined", () => {
  const flag = [[true, false], ["true"]];
  for (const [name, [right = [], wrong = []]] of Object.entries<unknown[][]>({
    client: [[client], [null, {}]],
    participant: [["shop"], [1]],
    services: [[{}], [[], new Map()]],
    route: [["own", "branch"], ["other"]],
    isolation: [["serializable"], ["sloppy"]],
    guard: flag,
    rollbackIf: [[String], [true]],
    plain: [
      [true, false, ["/admin"]],
      ["/admin", ["admin"]],
    ],
    strict: flag,
    independentCalls: flag,
    waitMs: [
      [1, 2 ** 31 - 1],
      [0, "1", 2 ** 31],
    ],
  })) {
    for (const value of [...right, undefined]) checkOptions({ client, [name]: value });
    for (const value of wrong)
      expect(() => checkOptions({ [name]: value })).toThrow(`option ${name} of enlist must be`);
  }
});

test("an option that could let work escape is refused by name", () => {
  expect(() => enlist(new Pool(), { strikt: true } as never)).toThrow("Did you mean strict?");
  expect(() => checkOptions({ xyzxyzxyz: true } as never)).toThrow("It has client");
  expect(() => checkOptions({ participant: "" })).toThrow("The option participant");
  expect(() => checkOptions({ services: {} })).toThrow(
    expect.objectContaining({ reason: "INVALID_REQUEST", message: expect.stringContaining("the option client") }),
  );
  expect(() => enlist(new Pool(), { client, services: { stock: "a" } })).toThrow("takes origins");
  expect(() => enlist(new Pool(), { route: "branch" })).toThrow("needs two options");
});

test("a client of libSQL gets the same advice wherever it is passed", () => {
  const libsql = withMethods("execute executeMultiple batch transaction close");
  for (const start of [
    () => enlist(libsql),
    () => enlist({ $client: libsql }),
    () => enlistSqlite(libsql as never),
    () => enlistSqlite({ client: libsql as never, participant: "shop", open: () => libsql }),
    () => enlistSqlite({ client, participant: "shop", open: () => libsql }),
  ])
    expect(start).toThrow(/^@libsql\/client can't join.*replace it with better-sqlite3/);
});

test("what can't be enlisted is refused by name", () => {
  const pool = new Pool();
  enlist(pool);
  for (const [target, cause] of [
    [pool, "enlisted already"],
    [Object.assign(new Pool(), { connect: String }), "Wrap it after enlist"],
    [new Client(), "A single client"],
    [{ totalCount: 0 }, "takes a pool"],
    [
      { driver: withMethods("createQueryRunner obtainMasterConnection obtainSlaveConnection disconnect") },
      "Await its initialize()",
    ],
    [{ config: { connectionConfig: {} }, getConnection: String, releaseConnection: String }, "the package mysql"],
    [
      {
        client: {
          driverName: "oracledb",
          ...withMethods("acquireConnection acquireRawConnection releaseConnection cancelQuery destroy"),
        },
      },
      "the driver oracledb",
    ],
  ] as const)
    expect(() => enlist(target)).toThrow(cause);
});
