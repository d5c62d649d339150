/**
 * Runs code that has gone wrong in a framework's users' transactions, or that a tuning guide's setting leads to. With a
 * ticket it must do what it does without one, and after an abort it must leave nothing.
 */

import { Client } from "pg";
import { expect, test } from "vitest";
import { RESET } from "../../contract/serial.ts";
import { TABLES } from "../../contract/suite.ts";
import { sharedCoordinator, sharedServer } from "../enlist/servers.ts";
import { eventually } from "../processes/processes.ts";
import { shared } from "../shared.ts";
import { postSteps, sendJoined } from "./joined.ts";
import { startApplication, type Additions, type Framework } from "./launch.ts";

export interface Report {
  readonly name: string;
  /** It logs each effect outside the database as `effect` and a word, and one of a rollback as `undone` and a word. */
  readonly code: string;
  /** What a plain run returns. */
  readonly value?: unknown;
  /** The effects of a plain run, in their order. */
  readonly effects?: readonly string[];
  /** The effects after an abort. */
  readonly undone?: readonly string[];
  /** Code for a plain request after each run, as a queue's worker is. Its effects count for that run. */
  readonly afterwards?: string;
  /** Code that returns true in a plain request after each run. */
  readonly holds?: string;
  /** The failure with a ticket, where the code can't behave as without one. */
  readonly refusal?: RegExp;
  /** Code that returns whether this version of the framework has what the report needs. */
  readonly needs?: string;
}

interface Site extends Additions {
  readonly name: string;
  readonly schema?: readonly string[];
  /** @returns the address that the application gets for its database */
  readonly route?: (url: string, atEnd: (close: () => Promise<void>) => void) => Promise<string>;
}

export function testReports(framework: Framework, site: Site, reports: readonly Report[]): void {
  const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];
  const participant = `${framework}${site.name}`;
  const stage = shared(`reports-${participant}`, async () => {
    const tables = Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`);
    await server().create(participant, ...tables, ...(site.schema ?? []));
    const database = server().urlOf(participant);
    const served = await coordinator().serve(participant, { database });
    const closers: (() => Promise<void>)[] = [];
    const address = (await site.route?.(database, (close) => closers.push(close))) ?? database;
    const application = await startApplication(framework, address, served.url, site);
    const judge = new Client(database);
    await judge.connect();
    const close = () =>
      Promise.all([application.close(), served.close(), judge.end(), ...closers.map((each) => each())]);
    return { ...served, participant, application, judge, close };
  });

  const valueIn = (body: string): unknown => (body.startsWith("{") ? JSON.parse(body).answers?.[0].value : body);
  const evaluate = async (code: string) =>
    valueIn(await (await postSteps(stage().application, [`EVAL ${code}`])).text());
  const everyRow = Object.keys(TABLES)
    .map((table) => `SELECT '${table}' || t::text AS row FROM ${table} t`)
    .join(" UNION ALL ");
  const rows = async () => (await stage().judge.query(`${everyRow} ORDER BY 1`)).rows;

  /** @param count how many effects are awaited, since some follow the response */
  async function run(
    { code, afterwards, holds }: Report,
    decision: "plain" | "commit" | "abort" | "fail",
    count: number,
  ) {
    const { application, isIdle } = stage();
    await stage().judge.query(RESET);
    const [untouched, logStart] = [await rows(), application.log().length];
    const log = () => application.log().slice(logStart);
    const effects = () => log().match(/(?<=(: |^))(effect|undone) \w+(?= *(\{.*)?$)/gm) ?? [];
    let early: readonly string[] = [];
    const decide = () => ((early = effects()), decision === "commit");
    // Work after the decision runs in its order, so the last piece tells that all of it has run.
    const last = ["AFTER COMMIT LOG is over", "ON ABORT LOG is over", ...(decision === "fail" ? ["STATUS 503"] : [])];
    const ended =
      decision === "plain" ? null : await sendJoined(stage(), application, [`EVAL ${code}`, ...last], decide);
    const value = ended === null ? await evaluate(code) : valueIn(ended.body);
    if (ended?.body.startsWith("{")) await eventually(log, async () => log().includes("is over"));
    await eventually("the decision is applied", async () => isIdle());
    if (afterwards !== undefined) expect(await evaluate(afterwards), log()).toBe(null);
    await eventually(log, async () => effects().length >= count);
    if (holds !== undefined) expect(await evaluate(holds), `${holds} after the ${decision} run`).toBe(true);
    return { ended, value, early, effects: effects(), rows: await rows(), untouched, log: log() };
  }

  test.for(reports)("$name", async (report, { skip }) => {
    const { value = null, effects = [], undone = [], refusal, needs } = report;
    if (needs !== undefined && (await evaluate(needs)) !== true) skip("This version of the framework lacks it.");
    const plain = await run(report, "plain", effects.length);
    expect([plain.value, plain.effects], plain.log).toEqual([value, effects]);
    const committed = await run(report, "commit", refusal === undefined ? effects.length : 0);
    if (refusal !== undefined) {
      const ended = { outcome: "aborted", failure: expect.stringMatching(refusal) };
      expect(committed, committed.log).toMatchObject({ ended, rows: plain.untouched });
      return;
    }
    const early = effects.filter((effect) => effect.startsWith("undone"));
    expect(committed, committed.log).toMatchObject({
      ended: { outcome: "committed" },
      value,
      early,
      effects,
      rows: plain.rows,
    });
    for (const decision of ["abort", "fail"] as const) {
      const aborted = await run(report, decision, early.length + undone.length);
      expect(aborted, aborted.log).toMatchObject({ value, effects: [...early, ...undone], rows: plain.untouched });
    }
  });
}
