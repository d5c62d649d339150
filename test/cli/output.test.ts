/** Where things are printed, and when in colour. */

import { afterEach, describe, expect, test, vi } from "vitest";
import { Output, table } from "../../cli/output.ts";
import { printOutcome } from "../../cli/tx/show.ts";
import { unknown } from "../../runtime/api/index.ts";

class Screen {
  text = "";
  readonly isTTY: boolean;
  constructor(isTTY: boolean) {
    this.isTTY = isTTY;
  }
  write(text: string): void {
    this.text += text;
  }
}

function output(isTTY: boolean, environment: Readonly<Record<string, string>> = {}, json = false) {
  const [stdout, stderr] = [new Screen(isTTY), new Screen(isTTY)];
  return { stdout, stderr, output: new Output({ json, stdout, stderr, environment }) };
}

describe("users' text", () => {
  const TEXT = "a\u001b[31m\r\u009b\u202E\nb";
  const SHOWN = String.raw`a\u001b[31m\r\u009b\u202e`;

  test("gives a terminal no orders, in a result, a note or a style", () => {
    const { stdout, stderr, output: out } = output(true);
    out.answer(TEXT);
    out.note(out.noteStyle("bold", TEXT.replace("\n", "")));
    expect([stdout.text, stderr.text]).toEqual([`${SHOWN}\nb\n`, `\u001b[1m${SHOWN}b\u001b[22m\n`]);
  });

  test("begins no line, in a table or a detail", () => {
    const { stdout, output: out } = output(false);
    printOutcome(unknown("c.1.1", TEXT), "127.0.0.1:1", out);
    expect(stdout.text).toContain(`${SHOWN}\\nb`);
    expect(table(["KEY"], [[TEXT]])).toBe(`KEY\n${SHOWN}\\nb`);
  });

  test("is escaped in JSON, and means the same", () => {
    const { stdout, output: out } = output(true, {}, true);
    out.document(TEXT);
    expect([stdout.text, JSON.parse(stdout.text)]).toEqual([`"${SHOWN}\\nb"\n`, TEXT]);
  });
});

describe("colour", () => {
  test("is there on a terminal", () => {
    const { stdout, output: out } = output(true);
    out.answer(out.style("red", "no"));
    expect(stdout.text).toBe("\u001b[31mno\u001b[39m\n");
  });

  test.each<[why: string, isTTY: boolean, environment: Record<string, string>]>([
    ["no terminal", false, {}],
    ["NO_COLOR", true, { NO_COLOR: "1" }],
    ["a dumb terminal", true, { TERM: "dumb" }],
    ["no terminal, whatever FORCE_COLOR says", false, { FORCE_COLOR: "1" }],
  ])("is not there with %s", (_why, isTTY, environment) => {
    expect(output(isTTY, environment).output.style("red", "no")).toBe("no");
  });

  test("an empty NO_COLOR says nothing", () => {
    expect(output(true, { NO_COLOR: "" }).output.style("red", "no")).not.toBe("no");
  });
});

test("with --json stdout has documents only", () => {
  const { stdout, stderr, output: out } = output(false, {}, true);
  out.answer("for people");
  out.document({ one: 1 });
  out.note("beside it");
  expect(stdout.text).toBe('{"one":1}\n');
  expect(stderr.text).toBe("beside it\n");
});

test("an unknown outcome is followed by the whole command that asks again", () => {
  const { stdout, output: out } = output(false);
  expect(printOutcome(unknown("c1.0001.00000001", "The timeout passed."), "10.0.0.2:7410", out)).toBe(2);
  expect(stdout.text).toContain("Ask again: nemcon tx show c1.0001.00000001 --coordinator 10.0.0.2:7410\n");
});

async function waiting(isTTY: boolean, ms: number): Promise<string> {
  vi.useFakeTimers();
  const { stderr, output: out } = output(isTTY);
  const { promise, resolve } = Promise.withResolvers<void>();
  const shown = out.progress("waiting", promise);
  vi.advanceTimersByTime(ms);
  resolve();
  await shown;
  return stderr.text;
}

describe("progress", () => {
  afterEach(() => vi.useRealTimers());

  test("shows after a second on a terminal, and is wiped", async () => {
    const text = await waiting(true, 2100);
    expect(text).toContain("waiting … 2 s");
    expect(text.endsWith("\r\u001b[K")).toBe(true);
  });

  test("an overdue answer is noted once, also where there is no terminal", async () => {
    vi.useFakeTimers();
    const write = vi.fn<(text: string) => void>();
    const out = new Output({ json: false, stdout: { write }, stderr: { write }, environment: {} });
    await out.waitingFor("bank-a", Promise.resolve());
    void out.waitingFor("bank-b", new Promise(() => undefined));
    vi.advanceTimersByTime(60_000);
    expect(write.mock.calls).toEqual([["Still waiting for bank-b.\n"]]);
  });

  test("shows nothing before, and nothing where there is no terminal", async () => {
    expect(await waiting(true, 900)).toBe("");
    expect(await waiting(false, 5000)).toBe("");
  });
});

test("a table is aligned, without spaces at its ends", () => {
  expect(
    table(
      ["A", "BB"],
      [
        ["long", ""],
        ["x", "y"],
      ],
    ),
  ).toBe("A     BB\nlong\nx     y");
});
