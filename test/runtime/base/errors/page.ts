/** docs/reference/errors.md, from the tables. `vitest -u` writes it anew. */

import { aborts, code, reasons } from "../../../../runtime/base/errors/index.ts";

const codeNames = new Map<number, string>(
  Object.entries(code).map(([name, number]) => [number, name.replaceAll(/[A-Z]/g, "_$&").toUpperCase()]),
);

const head = `# Errors and aborts

An **abort** is an outcome, not an error: the call succeeds and returns \`aborted\` with a reason. An **error** says that a
request could not be accepted or answered; its reason is stable, and its message says what happened, why and what to do.
After a **timeout** the outcome is not known yet: the transaction may commit or abort, and the answer says how to look the outcome up.

Over gRPC an error is a \`google.rpc.Status\` with \`ErrorInfo { reason, domain: "nemcon", metadata }\`; if a retry
may succeed, the error also carries a \`RetryInfo\`. The metadata are details for programs, such as \`abortReason\` and
\`participant\`; the client library gives them as \`details\` of its \`NemconError\`. The command prints the message on stderr and exits with the code given here; with
\`--json\` it prints \`{"error":{"reason":…,"message":…}}\` on stdout.

Exit codes:

- 0: done, committed, valid
- 1: failed, aborted, invalid
- 2: the outcome is not known: the transaction is undecided, no answer came, or the outcome is no longer kept
- 64: invalid arguments
- 70: a journal is damaged
- 74: an I/O error on a forced write
- 75: a temporary failure; retry
- 78: a mistake in the configuration
`;

/** The whole page. */
export function errorsPage(): string {
  const errors = Object.entries(reasons).map(
    ([reason, entry]) =>
      `### ${reason}\n\n${entry.meaning} ${entry.remedy}\n\n` +
      `gRPC ${codeNames.get(entry.code)}, exit ${entry.exit}${entry.retryable ? ", retryable" : ""}.\n`,
  );
  const outcomes = Object.entries(aborts).map(
    ([reason, entry]) =>
      `### Abort: ${reason}\n\n${entry.meaning} ${entry.remedy}${entry.retryable ? "\n\nA retry may commit." : ""}\n`,
  );
  return [head, "## Error reasons\n", ...errors, "## Abort reasons\n", ...outcomes].join("\n");
}

/** The reasons that a page has a heading for. */
export function headings(page: string): string[] {
  return [...page.matchAll(/^### (.+)$/gm)].map((match) => match[1] ?? "");
}
