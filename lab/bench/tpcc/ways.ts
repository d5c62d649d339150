/** The ways to run a transaction's visits: on plain connections, or through nemcon. */

import assert from "node:assert/strict";
import Database from "better-sqlite3";
import type { Client, Transacted, Transaction } from "../../../node/client/index.ts";
import { numbered } from "../databases/connection.ts";
import { siteOf } from "./scale.ts";
import { runWork, workOf, type TpccRows, type TpccStatement, type TpccVisit } from "./transactions.ts";

export type TpccWay = "plain" | "functions" | "statements" | "postgres";

/** The value of a commit is the result of the last visit. */
export type TpccRunner = (
  visits: readonly TpccVisit[],
  onRerun: () => void,
) => Promise<Transacted<string> | { readonly kind: "committed"; readonly value: string }>;

/** A connection that forces its commits, and prepares each statement once. */
class PlainSite {
  private readonly database: Database.Database;
  private readonly prepared = new Map<string, Database.Statement>();

  constructor(file: string) {
    this.database = new Database(file).exec("PRAGMA synchronous = FULL");
  }

  execute(sql: string, values: TpccStatement["values"] = []): TpccRows {
    const statement = this.prepared.get(sql) ?? this.prepare(sql);
    if (statement.reader) return statement.all(values) as TpccRows;
    statement.run(values);
    return [];
  }

  private prepare(sql: string): Database.Statement {
    const statement = this.database.prepare(sql);
    this.prepared.set(sql, statement.reader ? statement.raw() : statement);
    return statement;
  }
}

/** Commits at one file after the other, which is not atomic. @param files by site */
export function plainRunner(files: Readonly<Record<string, string>>): TpccRunner {
  const sites = new Map(Object.entries(files).map(([site, file]) => [site, new PlainSite(file)]));
  const siteFor = ({ w }: TpccVisit): PlainSite => sites.get(siteOf(w)) ?? assert.fail("a site has no file");
  return async (visits) => {
    const visited = new Set(visits.map(siteFor));
    const results: string[] = [];
    for (const site of visited) site.execute("BEGIN");
    try {
      for (const visit of visits)
        results.push(runWork(workOf(visit, results), ({ sql, values }) => siteFor(visit).execute(sql, values)));
    } finally {
      for (const site of visited) site.execute(results.length === visits.length ? "COMMIT" : "ROLLBACK");
    }
    return { kind: "committed", value: results.at(-1) ?? "" };
  };
}

export function nemconRunner(client: Client, way: TpccWay): TpccRunner {
  const runVisit = async (transaction: Transaction, visit: TpccVisit, remote: readonly string[]): Promise<string> => {
    const branch = transaction.on(siteOf(visit.w));
    if (way === "functions") {
      const { rows } = await branch.call("visit", { json: JSON.stringify([visit, remote]) });
      return rows[0]?.[0] as string;
    }
    const work = workOf(visit, remote);
    let step = work.next();
    while (step.done !== true) {
      const { sql, values, forUpdate } = step.value;
      const { rows } = await branch.sql(way === "postgres" ? numbered(sql) : sql, values, { forUpdate });
      step = work.next(rows);
    }
    return step.value;
  };
  return (visits, onRerun) => {
    let hasRun = false;
    return client.transact(async (transaction) => {
      if (hasRun) onRerun();
      hasRun = true;
      const results: string[] = [];
      for (const visit of visits) results.push(await runVisit(transaction, visit, results));
      return results.at(-1) ?? "";
    });
  };
}
