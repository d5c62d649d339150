/** Every command explains itself, with examples, and every command that a text names is there. */

import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nemcon, nemconAlone } from "./nemcon.ts";

const groups: readonly string[] = ["tx", "operator"];
/** What follows the name in sentences, and in the name of a certificate. */
const verbs: readonly string[] = ["authority", "broke", "has", "is", "needs", "runs"];

async function helpOf(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await nemcon([...words, "--help"]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  return stdout;
}

/** The commands that a help lists. */
function listed(help: string): string[] {
  const lists = help.split("\n\n").filter((section) => section.startsWith("Commands"));
  const names = lists.flatMap((list) => list.match(/(?<=^ {2})[a-z-]+/gm) ?? []);
  return names.filter((name) => name !== "help");
}

async function all(): Promise<string[][]> {
  const commands: string[][] = [];
  for (const name of listed(await helpOf())) {
    commands.push([name]);
    if (groups.includes(name)) commands.push(...listed(await helpOf(name)).map((each) => [name, each]));
  }
  return commands;
}

test("the first help groups its commands, and its examples show each use", async () => {
  const help = await helpOf();
  expect(help.match(/(?<=^Commands for )\w+/gm)).toEqual(["running", "using", "operating", "studying"]);
  expect(help.match(/(?<=\$ nemcon )\w+/g)).toEqual(["serve", "compare", "dev", "sidecar"]);
});

test("the help shows the defaults of its command", async () => {
  const text = (await helpOf("sidecar")).replaceAll(/\s+/g, " ");
  expect(text).toContain("Port 0 chooses a free port. (default: 127.0.0.1:0)");
  expect(text).toContain("The coordinators to connect to, each as host:port. (default: 127.0.0.1:7410)");
});

test("each help has examples", async () => {
  const commands = [[], ...(await all())];
  expect(commands.length).toBeGreaterThan(25);
  for (const words of commands) {
    const text = await helpOf(...words);
    const name = ["nemcon", ...words].join(" ");
    expect(text, name).toContain("--json");
    expect(text.slice(text.indexOf("Examples:")), name).toMatch(
      new RegExp(`^Examples:\n((  # .+\n)+  \\$ .*${name}.*\n)+`),
    );
  }
});

test("each help fits 80 columns, except for the commands of its examples", async () => {
  for (const words of [[], ...(await all())]) {
    const lines = (await helpOf(...words)).split("\n");
    expect.soft(lines.filter((line) => line.length > 80 && !line.startsWith("  $ "))).toEqual([]);
  }
});

test.each([
  ["coordinator", "--log-level", ["debug", "warn"]],
  ["participant", "--isolation", ["serializable", "read-committed"]],
  ["tx submit", "--protocol", ["2pc-presumed-commit", "paxos-commit"]],
])("the help of %s lists the choices of %s", async (command, flag, choices) => {
  const options = (await helpOf(...command.split(" "))).split(/\n {2}(?=-)/);
  for (const choice of choices) expect(options.find((each) => each.startsWith(`${flag} `))).toContain(choice);
});

test("every command that a message or a page names is there", async () => {
  const commands = new Set((await all()).map((words) => words.join(" ")));
  const root = new URL("../../", import.meta.url);
  const files = globSync(
    "{*.md,docs/**/*.md,{cli,node,coordinator,participant,acceptor,runtime,sidecar,lab}/**/*.ts}",
    {
      cwd: root,
    },
  );
  const missing: string[] = [];
  let named = 0;
  for (const file of files)
    // At the start of a line or a quotation, as one types it.
    for (const [, name = "", next = ""] of readFileSync(new URL(file, root), "utf8").matchAll(
      /(?:^|[`"'$:(] ?)(?:npx )?nemcon ([a-z][a-z-]*)(?: ([a-z][a-z-]+))?(?=[ `"'\n.,)])/gm,
    )) {
      const command = groups.includes(name) && next !== "" ? `${name} ${next}` : name;
      named += 1;
      if (!commands.has(command) && !verbs.includes(name)) missing.push(`${file}: nemcon ${command}`);
    }
  expect(named).toBeGreaterThan(150);
  expect(missing).toEqual([]);
});

test("--help ends with 0 and says nothing on stderr, before a command and behind it", async () => {
  const alone = await nemconAlone(["help", "tx", "submit"]);
  expect(alone).toMatchObject({ code: 0, stderr: "" });
  expect(await nemcon(["tx", "submit", "--help"])).toEqual(alone);
});

test("planted faults are not in the help", async () => {
  expect(await helpOf("coordinator")).not.toContain("kill");
});

test("the version is the package's", async () => {
  const { code, stdout } = await nemcon(["--version"]);
  expect({ code, stdout: stdout.trim() }).toMatchObject({ code: 0, stdout: expect.stringMatching(/^\d+\.\d+\.\d+/) });
});
