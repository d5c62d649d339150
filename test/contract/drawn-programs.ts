/**
 * Programs that combine a way to call, a task, a connection, a result and an ending. Each commits all that its plain run
 * commits, or nothing, or is refused by name.
 *
 * A stack's service runs one on `POST /drawn`. It writes the row `first` in the usual way. In its task it writes the row
 * `second` by its connection, and sends `body` to `url` by its call, which fails with the response's text unless that is a
 * success. Then it ends. With a `key` all that is one transaction.
 */

import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { randomFor } from "../../lab/random.ts";
import { firstSeed, inSoak } from "../support/counts.ts";
import type { openShop } from "./caller-shop.ts";

interface Choice {
  /** A program that has only such values has to commit. */
  readonly ordinary: readonly string[];
  /** nemcon may refuse these. */
  readonly others: readonly string[];
}

const PARTS = ["call", "task", "connection", "result"] as const;
type Part = (typeof PARTS)[number];
type Program = Readonly<Record<Part | "ending", string>>;

export interface Choices extends Readonly<Record<Part, Choice>> {
  /** Those that abort, beside `return` and `throw`, which every stack has. */
  readonly endings: readonly string[];
}

interface Answer {
  /** `returned`, `own error`, or nemcon's reason. */
  readonly ended: string;
  readonly detail: string;
  /** The result as a text that shows its types. */
  readonly value: string;
  readonly runs: number;
}

/** The message of the ending `throw`. */
const THROWN = "the order has failed";
/** A callee's refusal of an unmarked write names this header. A client that nemcon does not see passes that on. */
const REFUSAL = "Nemcon-Context: none";
const ALL_ROWS = "callee.called orders.first orders.second";

function everyProgram(choices: Choices): Program[] {
  let programs: object[] = ["return", "throw", ...choices.endings].map((ending) => ({ ending }));
  for (const part of PARTS) {
    const values = [...choices[part].ordinary, ...choices[part].others];
    programs = programs.flatMap((program) => values.map((value) => ({ ...program, [part]: value })));
  }
  return programs as Program[];
}

/**
 * Has each value. One refusal would hide another, so a program has at most one value that is not ordinary. That value
 * meets both decisions, since only a commit shows a lost write, and only an abort shows one that has committed alone.
 */
function someProgramsOf(choices: Choices, seed: number): Program[] {
  const random = randomFor(seed);
  const shuffled = PARTS.map((part) => [part, random.some(choices[part].ordinary, Infinity)] as const);
  const ordinary = (at: number, ending: string) =>
    ({ ending, ...Object.fromEntries(shuffled.map(([part, all]) => [part, all[at % all.length]])) }) as Program;
  const aborts = random.some(["throw", ...choices.endings], Infinity);
  const length = Math.max(aborts.length, ...shuffled.map(([, all]) => all.length));
  const changes = [
    ...Array.from({ length }, () => ({})),
    ...PARTS.flatMap((part) => choices[part].others.map((value) => ({ [part]: value }))),
  ];
  return changes.flatMap((change, at) =>
    ["return", aborts[at % aborts.length]!].map((ending) => ({ ...ordinary(at, ending), ...change })),
  );
}

interface Observed {
  readonly plain: Answer;
  readonly plainRows: string;
  readonly first: Answer;
  /** Only work that should have committed is repeated. */
  readonly repeat: Answer | null;
  readonly rows: string;
}

/** @returns the rule that the program has broken, or null */
function faultOf(program: Program, isOrdinary: boolean, { plain, plainRows, first, repeat, rows }: Observed) {
  const isAsWritten = ({ ended, detail }: Answer) =>
    program.ending === "throw" ? ended === "own error" && detail.includes(THROWN) : ended === "returned";
  if (!isAsWritten(plain) || plainRows !== ALL_ROWS) return "its plain run has failed";
  if (repeat !== null) {
    if (rows !== plainRows) return "it has committed other rows than its plain run";
    return isDeepStrictEqual(repeat, { ...first, runs: 0 }) ? null : "its repeat differs";
  }
  if (rows !== "") return "it has left rows after an abort";
  if (isOrdinary && program.ending === "return") return "it is ordinary, and has not committed";
  const isRefusedByName = /^[A-Z_]+$/.test(first.ended) ? first.detail !== "" : first.detail.includes(REFUSAL);
  return isAsWritten(first) || isRefusedByName ? null : "it has failed without a reason";
}

export function testDrawnPrograms(shop: () => Awaited<ReturnType<typeof openShop>>, choices: Choices): void {
  async function run(program: Program, name: string, callee: string, key: string | null): Promise<Answer> {
    const body = JSON.stringify({ steps: [`INSERT INTO item VALUES ('called@${name}')`] });
    const asked = { ...program, first: `first@${name}`, second: `second@${name}`, url: `${callee}/`, body, key };
    const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(asked) };
    const response = await fetch(`${shop().originOf("orders")}/drawn`, init);
    if (!response.ok) throw new Error(`${init.body} has got ${response.status}: ${await response.text()}`);
    return (await response.json()) as Answer;
  }

  test("each drawn program commits all that its plain run commits, or nothing", async ({ annotate }) => {
    // Billing only joins, and has no open route. Stock is its open twin, here under an address that no service names.
    const [closed, open] = [shop().originOf("billing"), shop().originOf("stock").replace("127.0.0.1", "localhost")];
    const runs = [];
    for (const [at, program] of (inSoak ? everyProgram(choices) : someProgramsOf(choices, firstSeed)).entries()) {
      const transact = () => run(program, `atomic${at}`, closed, `drawn ${at}`);
      const [plain, first] = [await run(program, `plain${at}`, open, null), await transact()];
      const repeat = program.ending === "return" && first.ended === "returned" ? await transact() : null;
      runs.push({ program, plain, first, repeat });
    }

    // The rows are read last, so that a late write counts too.
    const items = (await shop().takeItems()).replaceAll(/\b(stock|billing)\./g, "callee.").split(" ");
    const rowsByRun = Map.groupBy(items.toSorted(), (item) => item.split("@")[1]);
    const rowsOf = (name: string) => (rowsByRun.get(name) ?? []).map((item) => item.split("@")[0]).join(" ");
    const faults = runs.flatMap(({ program, ...answers }, at) => {
      const observed = { ...answers, plainRows: rowsOf(`plain${at}`), rows: rowsOf(`atomic${at}`) };
      const isOrdinary = PARTS.every((part) => choices[part].ordinary.includes(program[part]));
      const fault = faultOf(program, isOrdinary, observed);
      return fault === null ? [] : [`${JSON.stringify(program)}: ${fault}. ${JSON.stringify(observed)}`];
    });
    expect(faults.join("\n"), `SEED=${firstSeed}`).toBe("");

    const returning = runs.filter(({ program }) => program.ending === "return");
    const committed = returning.filter(({ repeat }) => repeat !== null).length;
    await annotate(`${runs.length} programs. Of the ${returning.length} that return, ${committed} commit.`);
  });
}
