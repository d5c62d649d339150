/** With the line from the command's help, Tab completes in a real shell on a terminal. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freshDirectory, nemcon } from "../../cli/nemcon.ts";
import { main } from "../../support/command.ts";
import { inCi } from "../../support/counts.ts";
import { eventually } from "../../support/processes/processes.ts";

const shells = [
  { name: "bash", command: "bash --norc -i", before: "true" },
  { name: "zsh", command: "zsh -f -i", before: "autoload compinit; compinit -u" },
  { name: "fish", command: "fish -i", before: "true" },
];

/** What is typed, and the arguments that the command then gets. */
const typed = [
  ["operator ba\tmy\t", "operator|backup|my bank.db|"],
  ["operator restore --at a@b:1 --decision=a\t", "operator|restore|--at|a@b:1|--decision=abort|"],
  ["doctor --directory=da\tx", "doctor|--directory=data/x|"],
  ["compare --protocols 2pc,3pc-\t", "compare|--protocols|2pc,3pc-plain|"],
] as const;

test.for(shells)("$name", async ({ name, command, before }, { skip }) => {
  const help = (await nemcon(["completion", "--help"])).stdout;
  const line = new RegExp(`\\$ (.*completion ${name}.*\\n)`).exec(help)?.[1] ?? "false";
  expect(line).toContain(`nemcon completion ${name}`);
  skip(!inCi && spawnSync(name, ["--version"]).status !== 0, `${name} is not installed`);
  const HOME = freshDirectory();
  // Without the last one, fish reads all manual pages in the background.
  for (const folder of ["bin", "data", ".local/share/fish/generated_completions"])
    mkdirSync(join(HOME, folder), { recursive: true });
  for (const file of ["my bank.db", "database"]) writeFileSync(join(HOME, file), "");
  // A completed line is shown instead of being run.
  const shown = `[ "$1" = completion ] && exec "${process.execPath}" "${main}" "$@"\necho "got $(printf '%s|' "$@") end"`;
  writeFileSync(join(HOME, "bin", "nemcon"), `#!/bin/sh\n${shown}\n`, { mode: 0o755 });
  const XDG_CACHE_HOME = process.env["XDG_CACHE_HOME"] ?? join(process.env["HOME"] ?? HOME, ".cache");
  const env = { HOME, XDG_CACHE_HOME, TERM: "xterm", PATH: `${join(HOME, "bin")}:${process.env["PATH"]}` };
  // `script` gives the shell a terminal.
  const terminal = spawn("script", ["-qc", command, "/dev/null"], { cwd: HOME, env });
  const closed = once(terminal, "close");
  onTestFinished(async () => {
    terminal.kill("SIGKILL");
    await closed;
  });
  let screen = "";
  terminal.stdout.setEncoding("utf8").on("data", (text: string) => (screen += text));
  const enter = async (keys: string): Promise<string> => {
    screen = "";
    terminal.stdin.write(`${keys}\n`);
    const got = (): string | undefined => /got (.*) end/.exec(screen)?.[1];
    await eventually(
      () => `the line has run: ${screen}`,
      () => Promise.resolve(got() !== undefined),
    );
    return got() ?? "";
  };
  await enter(`${before}; ${line.trim()}; nemcon ready`);
  for (const [keys, expected] of typed) expect(await enter(`nemcon ${keys}`)).toBe(expected);
  // A shell that loses its terminal writes its history while the directory is being removed.
  terminal.stdin.write("exit\n");
  await closed;
});
