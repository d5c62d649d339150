/** One run of the command `nemcon`: its arguments, its output, its exit code. */

import { claimProcess } from "../runtime/host/process/index.ts";
import { leave, report, wantsJson } from "./exit.ts";
import { Output } from "./output.ts";
import { run } from "./program.ts";
import { Shell } from "./shell.ts";

claimProcess();
const args = process.argv.slice(2);
const { stdout, stderr, env: environment } = process;
const output = new Output({ json: wantsJson(args), stdout, stderr, environment });
const shell = new Shell(output);

// A closed pipe, as in `nemcon tx list | head`, is not an error.
stdout.on("error", () => process.exit(shell.exitCode));
// Where stderr is closed, notes are lost, but the exit code still tells the result.
stderr.on("error", () => undefined);

try {
  await run(args, shell);
} catch (error) {
  shell.exitCode = report(error, output);
}
await leave(shell.exitCode);
