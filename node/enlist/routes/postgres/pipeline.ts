/** Sends several statements in one round trip. Unlike one text they can have parameters, which keep a ticket out of logs. */

import { hash } from "node:crypto";

import { propertyOf } from "../../properties.ts";
import type { IdleWire, PgWire } from "../../packages/pg.ts";
import { invalid } from "../../options.ts";
import { textRows, type PgConnection } from "./driver.ts";

export type PipelinedStatement = readonly [text: string, ...values: string[]];

/** The names under which a session has prepared statements, by their texts. */
export type KeptPlans = Map<string, string>;

/** The first error ends it. @returns the values of all rows, as text */
export async function pipelined(
  connection: PgConnection,
  statements: readonly PipelinedStatement[],
  plans: KeptPlans | null = null,
): Promise<string[]> {
  const found: string[] = [];
  const [isNative, isPipeline] = [
    propertyOf(connection, "connection") === undefined,
    propertyOf(connection, "pipeline") === true,
  ];
  // libpq's pipeline takes no text with several statements, as a part's end is.
  if (isNative && isPipeline)
    throw invalid("With pg-native, the option pipeline is refused. Leave it out, or use pg.Pool.");
  // pg-native and the driver's own pipeline mode take no such query.
  if (isNative || isPipeline) {
    for (const [text, ...values] of statements) found.push(...(await textRows(connection, text, values)).flat());
    return found;
  }
  return new Promise((resolve, reject) => {
    const query = {
      text: statements.map(([text]) => text).join("; "),
      // The driver wraps this for its query_timeout.
      callback: (error?: unknown): void => (error ? reject(error) : resolve(found)),
      submit: (wire: PgWire): void => write(wire, statements, plans),
      handleDataRow: ({ fields }: { readonly fields: readonly string[] }): void => void found.push(...fields),
      handleCommandComplete: (): void => undefined,
      handleError: (error: unknown): void => {
        // The server has skipped what came after the error.
        plans?.clear();
        query.callback(error);
      },
      handleReadyForQuery: (): void => query.callback(),
    };
    void connection.query(query);
  });
}

function write(wire: PgWire, statements: readonly PipelinedStatement[], plans: KeptPlans | null): void {
  wire.stream.cork?.();
  for (const [text, ...values] of statements) {
    const name = plans === null ? "" : (plans.get(text) ?? `nemcon_${hash("sha256", text).slice(0, 24)}`);
    if (plans?.has(text) !== true) {
      if (plans !== null) wire.close({ type: "S", name });
      wire.parse({ name, text });
      plans?.set(text, name);
    }
    wire.bind({ statement: name, values });
    wire.execute({});
  }
  wire.sync();
  wire.stream.uncork?.();
}

const ANSWERS: ReadonlySet<string> = new Set([
  "rowDescription",
  "dataRow",
  "commandComplete",
  "errorMessage",
  "readyForQuery",
]);

/**
 * Sends a text in the same packet as the driver's next query, and hides its answer from the driver. So that query keeps
 * all its options. An error of the text aborts the open transaction, and the server then refuses the query too.
 */
export function sendAhead<T>(wire: IdleWire, text: string, onError: (error: unknown) => void, query: () => T): T {
  const { emit, stream } = wire;
  wire.emit = (name, ...values) => {
    if (!ANSWERS.has(name)) return emit.call(wire, name, ...values);
    if (name === "errorMessage") onError(values[0]);
    if (name === "readyForQuery") wire.emit = emit;
    return true;
  };
  stream.cork?.();
  try {
    wire.query(text);
    return query();
  } finally {
    stream.uncork?.();
  }
}
