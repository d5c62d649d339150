/** Branches race with outside writers in other processes, while each process is killed in turn. SEED draws other programs. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { SeededRandom } from "../../../../lab/index.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { textOf } from "../../../support/manual/page.ts";
import { eventually } from "../../../support/processes/processes.ts";
import { drawProgram, QUERIES, readAll, runProgram, SCHEMA, type Program } from "./programs.ts";
import { whyNotSerial, type Observed } from "./serial-order.ts";
import { openSite, type Site } from "../../../support/enlist/sqlite-site.ts";

const here = (file: string) => join(import.meta.dirname, file);
const RECIPE = here("../../../../examples/shop/stock");
const seeds = Array.from({ length: byTier({ quick: 1, ci: 1, soak: 10 }) }, (_, at) => firstSeed + at);

/** @returns `ok`, `aborted`, `unknown`, or an error */
type Actor = (program: Program) => Promise<string>;

/** A process that is started again after each kill. */
function writer(command: string, ...args: string[]) {
  const start = () => {
    const child = spawn(command, args, {
      env: { ...process.env, PYTHONPATH: RECIPE },
      stdio: ["pipe", "pipe", "inherit"],
    });
    child.stdin.on("error", String);
    return { child, closed: once(child, "close"), lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
  };
  let life = start();
  const kill = async () => {
    life.child.kill("SIGKILL");
    await life.closed;
  };
  onTestFinished(kill);
  const act: Actor = async (program) => {
    if (life.child.killed) life = start();
    life.child.stdin.write(`${JSON.stringify(program)}\n`);
    return (await life.lines.next()).value ?? "unknown";
  };
  return { act, kill };
}

const answerOf = (ending: Promise<{ kind: string }>) =>
  ending.then(
    ({ kind }) => kind.replace("committed", "ok"),
    () => "unknown",
  );

/** Each way in which a branch ends: in two phases, in one, as a submit, and without a write. */
function branchActors({ client }: Site, readOnly: Map<string, Record<string, string>>): Record<string, Actor> {
  const interactive = (hasOther: boolean) => (program: Program) =>
    answerOf(
      client.transact(async (tx) => {
        await runProgram(program, (sql, values) => tx.on("shop").sql(sql, values));
        if (hasOther) await tx.on("other").sql("INSERT INTO sale VALUES (1)");
      }),
    );
  const submit: Actor = ({ id, reads, write }) => {
    const found = Object.entries(reads).map(([object, sql]) => `'${object}', (${sql})`);
    const texts = [
      `INSERT INTO history VALUES ('${id}', json_object(${found.join()}))`,
      write.sql.replace("?", `(${reads[write.object]})`),
    ];
    const branches = [
      { participant: "shop", operations: texts.map((sql) => ({ sql })) },
      { participant: "other", operations: [{ sql: "INSERT INTO sale VALUES (1)" }] },
    ];
    return answerOf(client.submit({ branches }));
  };
  const reader: Actor = async (program) => {
    const outcome = await client.transact((tx) => readAll(program, (sql) => tx.on("shop").sql(sql))).catch(() => null);
    if (outcome?.kind === "committed") readOnly.set(program.id, outcome.value);
    return outcome?.kind === "committed" ? "ok" : "aborted";
  };
  return { twoPhases: interactive(true), onePhase: interactive(false), submit, reader };
}

const listsOf = (texts: Record<string, string>) =>
  Object.fromEntries(Object.entries(texts).map(([object, ids]) => [object, ids.match(/\S+/g) ?? []]));

async function race(seed: number, planted: "nothing" | "no read check" | "no turns") {
  const commands = {
    nothing: undefined,
    "no read check": here("without-read-check.ts"),
    "no turns": here("without-hold.ts"),
  };
  const site = await openSite(SCHEMA, commands[planted]);
  onTestFinished(site.close);
  const node = writer(process.execPath, here("writer.ts"), site.file, site.address, planted);
  const python = writer("python3", "-B", here("writer.py"), site.file);
  const readOnly = new Map<string, Record<string, string>>();
  const actors = { ...branchActors(site, readOnly), node: node.act, python: python.act };
  const programs = new Map<string, Program & { actor: string; answer?: string }>();
  const stopping = new AbortController();
  const running = Object.entries(actors).map(async ([actor, act], at) => {
    const random = new SeededRandom(100 * seed + at);
    while (!stopping.signal.aborted) {
      const program = { ...drawProgram(`t${programs.size}`, random), actor };
      programs.set(program.id, program);
      Object.assign(program, { answer: await act(program) });
      await delay(random.between(0, 40));
    }
  });
  const stop = async () => {
    stopping.abort();
    await Promise.all(running);
    await site.settled();
  };
  onTestFinished(() => stopping.abort());
  const eachCommits = (count: number) => {
    const from = programs.size;
    const commitsOf = (name: string) =>
      [...programs.values()].slice(from).filter(({ actor, answer }) => actor === name && answer === "ok");
    const starved = () => Object.keys(actors).filter((name) => commitsOf(name).length < count);
    return eventually(
      () => `${starved().join()} commit`,
      async () => starved().length === 0,
      120_000,
    );
  };
  const judge = site.judge.transaction(() => {
    const stored = new Map(site.rows("SELECT id, reads FROM history") as [string, string][]);
    const history = [...programs.values()].flatMap(({ id, write }): Observed[] => {
      const reads = readOnly.get(id) ?? JSON.parse(stored.get(id) ?? "null");
      return reads === null ? [] : [{ id, reads: listsOf(reads), writes: stored.has(id) ? [write.object] : [] }];
    });
    const final = Object.fromEntries(Object.entries(QUERIES).map(([object, sql]) => [object, String(site.rows(sql))]));
    return { ids: new Set(history.map(({ id }) => id)), anomaly: whyNotSerial(history, listsOf(final)) };
  });
  return { site, victims: [node, site.shop, python, site.coordinator], programs, eachCommits, stop, judge };
}

test.each(seeds)("the history has a serial order, every answer is true, and nobody starves (SEED=%i)", async (seed) => {
  const { site, victims, programs, eachCommits, stop, judge } = await race(seed, "nothing");
  for (const victim of victims) {
    await eachCommits(5);
    await victim.kill();
    await site.start();
  }
  await eachCommits(5);
  await stop();
  const { ids, anomaly } = judge();
  expect(anomaly).toBeNull();
  const untrue = programs
    .values()
    .filter(({ id, answer }) => answer !== "unknown" && answer !== (ids.has(id) ? "ok" : "aborted"));
  expect([...untrue]).toEqual([]);
  expect(site.shop.stderr).not.toContain("alarm");
  process.stdout.write(`${ids.size} of ${programs.size} transactions committed, in a serial order (SEED=${seed})\n`);
});

test.each(["no read check", "no turns"] as const)("with %s the judge finds no serial order", async (planted) => {
  const { eachCommits, stop, judge } = await race(firstSeed, planted);
  for (let round = 0; round < 100 && judge().anomaly === null; round += 1) await eachCommits(2);
  await stop();
  expect(judge().anomaly).toMatch(/can be next/);
});

test("the recipe that races here is the manual's", () => {
  const [, link = ""] = /\]\((\S+turns\.py)\)/.exec(textOf("docs/use/sqlite.md#taking-turns")) ?? [];
  expect(join(here("../../../../docs/use"), link)).toBe(join(RECIPE, "turns.py"));
});
