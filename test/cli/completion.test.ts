/** `nemcon completion` offers what the commands define. Real shells are in test/suites/manual/completion.test.ts. */

import { expect, test } from "vitest";
import type { Offer } from "../../cli/completion/values.ts";
import { nemcon } from "./nemcon.ts";

/** @returns the words with spaces between them, or the kind of paths */
async function offered(line: string): Promise<string> {
  const { code, stdout, stderr } = await nemcon(["completion", "bash", "--json", "--", ...line.split(" ")]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  const offer = JSON.parse(stdout) as Offer;
  return offer.kind === "words" ? offer.candidates.map(({ word }) => word).join(" ") : offer.kind;
}

test.for([
  ["co", "coordinator completion compare"],
  ["--json operator re", "resolve restore retire reconfigure reset"],
  ["help operator ba", "backup"],
  ["tx help su", "submit"],
  ["completion ", "bash zsh fish"],
  ["operator backup a b ", "--json --help"],
  ["operator restore --d", "--dry-run --decision"],
  ["operator restore --decision ", "commit abort"],
  ["operator restore --decision=a", "--decision=abort"],
  ["operator restore --reason ", ""],
  ["operator restore --reason --decision ", "files"],
  ["operator restore --at a:1 --yes ", "files"],
  ["operator move-out ", "directories"],
  ["check one two ", "files"],
  ["coordinator --config=", "files"],
  ["coordinator --directory ", "directories"],
  ["coordinator --tls-key ", "files"],
  ["coordinator --trace ", "files"],
  ["coordinator --log-level w", "warn"],
  ["coordinator --fault", ""],
  ["doctor --journal ", "files"],
  ["tx submit --key ", ""],
  ["tx submit --on bank-a ", ""],
  ["tx submit --on bank-a SQL --protocol pa", "paxos-commit paxos-commit-fast"],
  ["compare --protocols 3pc,3", "3pc,3pc-plain"],
  ["compare --faults a", "acceptor-loss acceptor-majority-loss all"],
  ["lock name -- program --a", "files"],
  ["nothing ", ""],
  ["operator nothing ", ""],
  ["operator restore --nothing=", ""],
] as const)("nemcon %s⇥ offers: %s", async ([line, expected]) => {
  expect(await offered(line)).toBe(expected);
});

test("each command offers the subcommands and flags that its help lists", async () => {
  const lines = [""];
  for (const line of lines) {
    const { stdout } = await nemcon(`${line}--help`.split(" "));
    const flags = stdout.match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm) ?? [];
    expect((await offered(`${line}--`)).split(" ").toSorted(), line).toEqual(flags.toSorted());
    const lists = stdout.split("\n\n").filter((section) => section.startsWith("Commands"));
    const commands = lists.flatMap((list) => list.match(/(?<=^ {2})[a-z-]+/gm) ?? []);
    if (commands.length > 0) expect(await offered(line)).toBe(commands.join(" "));
    lines.push(...commands.filter((name) => name !== "help").map((name) => `${line}${name} `));
  }
  expect(lines.length).toBeGreaterThan(30);
});

test("the answer keeps the form that saved scripts read", async () => {
  const { stdout } = await nemcon(["completion", "zsh", "--", "acc"]);
  expect(stdout).toBe("words\nacceptor\trun an acceptor of Paxos Commit\n");
});

test("another shell is refused, with those that there are", async () => {
  expect(await nemcon(["completion", "csh"])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining("bash, zsh, fish"),
  });
});
