/**
 * Public API: reads transactions from JSON documents. docs/schema/transaction.schema.json is made from the schemas that
 * validate here. Clients don't import this folder, since zod takes long to load.
 */

import { z } from "zod";
import {
  limits,
  LongNumber,
  mistakeInText,
  nativeCommands,
  ticketOperation,
  type BranchOperation,
  type CallOperation,
  type ParameterValue,
  type SqlOperation,
  type TableOperation,
  type TypedText,
} from "../../base/values/index.ts";
import { anyText, compiled, expected, faultOf, fields, read, text, toText, whole } from "./reading.ts";
import { runSchemas } from "./runs.ts";

export { readRunBegin, readRunReport, readRunTicket } from "./runs.ts";

/** A whole transaction, as `nemcon tx submit` reads it. */
export interface TransactionDocument {
  /** Its idempotency key; empty: none. */
  readonly key: string;
  /** The participant that holds the key. */
  readonly keyAt?: string | undefined;
  /** null: the coordinator's default. */
  readonly protocol: string | null;
  /** How long votes may take, in milliseconds; null: the coordinator's default. */
  readonly timeoutMs: number | null;
  readonly answerWhen?: "decided" | "applied" | undefined;
  readonly branches: readonly BranchDocument[];
}

export interface BranchDocument {
  readonly participant: string;
  readonly operations: readonly BranchOperation[];
}

/** A number as `fromText` gives it. */
const number = z
  .custom<number | bigint | LongNumber>()
  // With a failed check in place of a wrong type, a union would take the value for a number, and drop its own error.
  .check(({ value: input, issues }) => {
    if (typeof input !== "number" && typeof input !== "bigint" && !(input instanceof LongNumber))
      issues.push({ code: "invalid_type", expected: "number", input });
  })
  .meta({ type: "number" });

const notInteger = expected("an integer that fits into 64 bits");
const TOO_LARGE = 'too large for a number; {"real":"Infinity"} is one';

/** A number of which a double would lose digits. An application gets it as a number, and a statement as a decimal. */
class LongDecimal implements TypedText {
  readonly type = "json";
  readonly text: string;

  constructor(long: LongNumber) {
    this.text = String(long);
  }
}

function sqlNumberOf(json: number | bigint | LongNumber): number | bigint | LongDecimal {
  if (json instanceof LongNumber) return json.isDouble ? sqlNumberOf(Number(json)) : new LongDecimal(json);
  return Number.isSafeInteger(json) ? BigInt(json) : json;
}

/** As a double, 1e400 is infinity. */
function fits(given: number | bigint | LongDecimal): boolean {
  if (given instanceof LongDecimal) return mistakeInText({ type: "decimal", text: given.text }) === null;
  return typeof given === "number" ? Number.isFinite(given) : BigInt.asIntN(64, given) === given;
}

const sqlNumber = number.transform(sqlNumberOf).refine(fits, {
  error: (issue) => (typeof issue.input === "bigint" ? notInteger.error(issue) : TOO_LARGE),
});

function typedText(type: TypedText["type"], written: z.ZodType<string>) {
  return written
    .transform((given): TypedText => ({ type, text: given }))
    .refine((typed) => mistakeInText(typed) === null, { error: ({ input }) => mistakeInText(input as TypedText) ?? "" })
    .optional();
}

/** Values that JSON has no form for, or another one. */
const typedValues = {
  integer: z
    .string('write the integer as text: {"integer":"1"}')
    .regex(/^-?\d+$/, expected("a whole number"))
    .transform(BigInt)
    .refine(fits, notInteger)
    .optional(),
  real: z
    .union(
      [number, z.enum(["Infinity", "-Infinity", "NaN", "-0"])],
      expected("a number, Infinity, -Infinity, NaN or -0"),
    )
    .transform(Number)
    .optional(),
  blob: z
    .base64(expected("base64 with padding"))
    .transform((base64) => new Uint8Array(Buffer.from(base64, "base64")))
    .optional(),
};

const typedParameters = {
  ...typedValues,
  decimal: typedText("decimal", z.string('write the decimal as text: {"decimal":"12.50"}')),
  timestamp: typedText("timestamp", z.string(expected("text"))),
  json: typedText("json", z.custom((json) => json !== undefined).transform(toText)),
};

function oneKeyOf(shape: Readonly<Record<string, z.ZodType<ParameterValue | undefined>>>) {
  return fields(shape)
    .refine((typed) => givenValues(typed).length === 1)
    .meta({ minProperties: 1, maxProperties: 1 })
    .transform((typed) => givenValues(typed)[0] ?? null);
}

/** Generated clients with Jackson send `"json":null` beside the key that was set. */
function givenValues(typed: Readonly<Record<string, ParameterValue | undefined>>): (ParameterValue | undefined)[] {
  const { json, ...others } = typed;
  const isJsonNull = typeof json === "object" && json !== null && "text" in json && json.text === "null";
  return Object.values(isJsonNull && Object.keys(others).length > 0 ? others : typed);
}

const notValue = expected(
  'null, true, false, text, a number, a list, {"json":{"a":1}}, {"decimal":"1.50"}, {"timestamp":"2026-01-31T12:00:00Z"}, {"integer":"1"}, {"real":1} or {"blob":"AA=="}',
);

function depthOf(item: ParameterValue): number {
  if (typeof item !== "object" || item === null || !("items" in item)) return 0;
  return 1 + item.items.reduce((most: number, each) => Math.max(most, depthOf(each)), 0);
}

/** A parameter in a list. Not by `z.lazy`: zod compiles no schema with a cycle. */
const listItem = z.unknown().transform((json, context): ParameterValue => {
  const { data, error } = parameter.safeParse(json);
  if (error === undefined) return data;
  const { path, message } = faultOf(error.issues);
  context.issues.push({ code: "custom", input: json, path: [...path], message });
  return z.NEVER;
});

const array = z.array(listItem).transform((items): ParameterValue => ({ type: "array", items }));

const parameter: z.ZodType<ParameterValue> = z
  .union([z.null(), z.boolean(), anyText, sqlNumber, oneKeyOf(typedParameters), array], {
    error: (issue) => (issue.input instanceof LongNumber ? TOO_LARGE : notValue.error(issue)),
  })
  .refine((given) => depthOf(given) <= limits.arrayDepth, `lists are nested ${limits.arrayDepth} deep at most`)
  .meta({ id: "parameter" });

/** What results hold. */
const value = z.union([z.null(), anyText, sqlNumber, oneKeyOf(typedValues)]).meta({ id: "value" });

function forStatement(given: ParameterValue): ParameterValue {
  return given instanceof LongDecimal ? { type: "decimal", text: given.text } : given;
}

const parameters = z
  .union([z.array(parameter), z.record(z.string(), parameter)], expected("a list, or an object for named parameters"))
  .transform((given) =>
    Array.isArray(given)
      ? given.map(forStatement)
      : Object.fromEntries(Object.entries(given).map(([name, each]) => [name, forStatement(each)])),
  );

const lane = { topic: text, consumer: text, lane: whole().default(0), lanes: whole().default(1) };

const message = z.custom((json) => json !== undefined, "a message needs a body: any JSON value").transform(toText);

function tableOperation<const K extends TableOperation["kind"], T extends z.core.$ZodLooseShape>(kind: K, shape: T) {
  return fields(shape)
    .transform((json) => ({ kind, ...json }))
    .optional();
}

const failed = text.optional().describe("Why the call that carried the ticket failed. The transaction aborts.");

/** Operations on nemcon's own tables. */
const tableOperations = {
  message: tableOperation("message", {
    topic: text,
    key: anyText.default(""),
    body: message,
    delayMs: whole().default(0),
  }),
  take: tableOperation("take", { ...lane, after: whole(), through: whole() }),
  fail: tableOperation("fail", {
    ...lane,
    after: whole(),
    position: whole(),
    reason: anyText.default(""),
    attempts: whole(),
  }),
  parked: tableOperation("parked", {
    topic: text,
    consumer: text,
    position: whole(),
    state: z.enum(["again", "done", "failed"], expected("again, done or failed")),
    reason: anyText.default(""),
  }),
  forget: tableOperation("forget", { topic: text, consumer: text }),
  lease: tableOperation("lease", { lock: text, holder: text, keepMs: whole(), token: whole().default(0) }),
  fence: tableOperation("fence", { lock: text, at: anyText.default(""), token: whole() }),
  ticket: fields({ failed }, expected("{}"))
    .transform((json) => ticketOperation(json.failed))
    .optional(),
};

const statement = {
  sql: text.optional(),
  parameters: parameters.optional(),
  expect: fields({ rows: whole() }, expected('the number of rows, like {"rows":1}')).optional(),
  forUpdate: z.boolean(expected("true or false")).optional(),
};

const call = {
  call: text.optional(),
  arguments: z.record(z.string(), parameter, expected("the arguments by name")).optional(),
};

const kinds = ["sql", "call", ...Object.keys(tableOperations)];

/** The other keys that an operation of this kind may have. */
function optionsOf(kind: string): string[] {
  const shape = kind === "sql" ? statement : kind === "call" ? call : {};
  return Object.keys(shape).filter((key) => key !== kind);
}

/** Why the keys make no operation; null: they make one. */
function mistakeIn(keys: readonly string[]): string | null {
  const given = kinds.filter((kind) => keys.includes(kind));
  const [kind] = given;
  if (kind === undefined) return `expected one of ${kinds.join(", ")}`;
  if (given.length > 1) return `${given.join(" and ")} are operations of their own: put each into an object of its own`;
  const options = optionsOf(kind);
  const stray = keys.find((key) => key !== kind && !options.includes(key));
  if (stray === undefined) return null;
  return `${kind} has no ${stray}${options.length === 0 ? "" : `, only ${options.join(", ")}`}`;
}

/** Generated clients in Java send an empty map for one that was not set. */
function givenKeys(json: { readonly arguments?: object | undefined }): string[] {
  const hasArguments = Object.keys(json.arguments ?? {}).length > 0;
  return Object.keys(json).filter((key) => key !== "arguments" || hasArguments);
}

const operation = fields(
  { ...statement, ...call, ...tableOperations },
  expected('an operation, like {"sql":"DELETE FROM cart"}'),
)
  .refine((json) => mistakeIn(givenKeys(json)) === null, {
    error: ({ input }) => mistakeIn(givenKeys(input as object)) ?? "",
  })
  .meta({
    oneOf: kinds.map((kind) => ({ required: [kind] })),
    dependentRequired: { arguments: ["call"], parameters: ["sql"], expect: ["sql"], forUpdate: ["sql"] },
  })
  .transform(({ sql, parameters = [], expect, forUpdate = false, call: name, arguments: given = {}, ...tables }) => {
    if (name !== undefined) return { kind: "call" as const, name, arguments: given };
    if (sql === undefined) return Object.values(tables)[0] as TableOperation;
    const expectRows = expect?.rows ?? null;
    return { kind: "sql" as const, statement: sql, parameters, expectRows, ...(forUpdate ? { forUpdate } : {}) };
  });

const operationList = z.array(operation, expected("a list of operations")).min(1, "expected at least one operation");

const branch = fields({ participant: text, operations: operationList });

const keyAt = text
  .optional()
  .describe("The participant that stores the idempotency key, whichever participants the transaction changes.");

const idempotencyKey = anyText
  .min(1, "the idempotency key is empty: give the transaction one, or leave it out")
  .optional()
  .describe("An idempotency key: a retry of a committed transaction changes nothing.");

const transaction = fields({
  $schema: z.string().optional().describe("For editors; not read."),
  key: idempotencyKey,
  keyAt,
  protocol: text.optional().describe("The commit protocol; default: the coordinator's."),
  timeoutMs: whole(2 ** 32 - 1)
    .optional()
    .describe("How long votes may take, in milliseconds; default: the coordinator's."),
  answerWhen: z
    .enum(["decided", "applied"], expected('"decided" or "applied"'))
    .optional()
    .describe(
      "When a commit is reported: once the decision is durable, or once every read sees the changes; default: applied if a participant has an external database.",
    ),
  branches: z.array(branch, expected("a list of branches")).min(1, "expected at least one branch"),
}).transform(({ key = "", keyAt: home, protocol = null, timeoutMs = null, answerWhen, branches }) => ({
  key,
  ...(home !== undefined && { keyAt: home }),
  protocol,
  timeoutMs,
  ...(answerWhen && { answerWhen }),
  branches,
}));

const timeoutMs = whole(2 ** 32 - 1).optional();

const begin = fields({
  protocol: text.optional().describe("The commit protocol; default: the coordinator's."),
  timeoutMs: timeoutMs.describe("How long votes may take, in milliseconds; default: the coordinator's."),
  openTimeoutMs: timeoutMs.describe("How long the transaction may stay open, in milliseconds; default: no limit."),
  since: whole(Number.MAX_SAFE_INTEGER).optional().describe("For a retry: the `began` of its first attempt."),
  initiator: text.optional().describe("The participant whose last operation begins the commit; default: none."),
  key: idempotencyKey,
  keyAt,
  fingerprint: anyText.optional().describe("Describes the key's request, so that another one gets KEY_REUSED."),
  tickets: z
    .array(text, expected("a list of participants"))
    .optional()
    .describe("The participants whose services will be called. The response brings a ticket for each entry."),
  shared: z
    .array(text, expected("a list of participants"))
    .optional()
    .describe("The participants at which all calls share one database session."),
}).transform(
  ({
    protocol = "",
    timeoutMs: votes = 0,
    openTimeoutMs = 0,
    initiator = "",
    key,
    keyAt: home,
    fingerprint,
    tickets,
    shared,
    since,
  }) => ({
    ...(shared !== undefined && { shared }),
    ...(since !== undefined && { since }),
    ...(fingerprint !== undefined && { fingerprint }),
    ...(tickets !== undefined && { tickets }),
    ...(key !== undefined && { key }),
    ...(home !== undefined && { keyAt: home }),
    protocol,
    timeoutMs: votes,
    openTimeoutMs,
    initiator,
  }),
);

const work = fields({
  operations: operationList,
  last: z.boolean(expected("true or false")).optional().describe("At the initiator: begins the commit."),
  timeoutMs: timeoutMs.describe("How long to wait for locks, in milliseconds; default: the coordinator's."),
  native: z
    .enum(nativeCommands, expected(nativeCommands.join(", ")))
    .optional()
    .describe(
      "For the drivers of enlisted services: the only operation is a statement, and gets the database's own reply.",
    ),
}).transform(({ operations, last = false, timeoutMs: locks = 0, native }) => ({
  operations,
  last,
  timeoutMs: locks,
  ...(native && { native }),
}));

const commit = fields({
  timeoutMs: timeoutMs.describe("How long votes may take, in milliseconds; default: the transaction's."),
  value: message
    .optional()
    .describe("Any JSON that is stored with the idempotency key, and returned to retries with the same key."),
}).transform(({ timeoutMs: votes = 0, value: kept = "" }) => ({ timeoutMs: votes, value: kept }));

const leave = fields({
  failed,
  unused: z
    .boolean(expected("true or false"))
    .optional()
    .describe("The caller who began the transaction returns a ticket that it has sent to no service."),
}).transform(({ failed: how = "", unused }) => ({ failed: how, ...(unused === true && { unused }) }));

/** How an interactive transaction is opened. */
export type BeginDocument = z.output<typeof begin>;
/** Work for one participant in an open transaction. */
export type WorkDocument = z.output<typeof work>;
export type CommitDocument = z.output<typeof commit>;

const compiledTransaction = compiled(transaction);
const compiledWork = compiled(work);

/**
 * Reads a whole transaction.
 *
 * @param source where the text comes from, for the error message
 * @throws INVALID_REQUEST, naming the place in the document
 */
export function readTransaction(json: string, source: string): TransactionDocument {
  return read(compiledTransaction(), json, source, "");
}

/** @throws INVALID_REQUEST */
export function readBegin(json: string, source: string): BeginDocument {
  return read(begin, json, source, "");
}

/** @throws INVALID_REQUEST */
export function readWork(json: string, source: string): WorkDocument {
  return read(compiledWork(), json, source, "");
}

/** @throws INVALID_REQUEST */
export function readCommit(json: string, source: string): CommitDocument {
  return read(commit, json, source, "");
}

/** @throws INVALID_REQUEST */
export function readLeave(json: string, source: string): z.output<typeof leave> {
  return read(leave, json, source, "");
}

/**
 * Reads the parameters of a statement: a list for `?`, an object for `:name`.
 *
 * @throws INVALID_REQUEST
 */
export function readParameters(json: string, source: string): SqlOperation["parameters"] {
  return read(parameters, json, source, source);
}

/**
 * Reads the arguments of an operation, by name.
 *
 * @throws INVALID_REQUEST
 */
export function readArguments(json: string, source: string): CallOperation["arguments"] {
  return read(z.record(z.string(), parameter, expected("an object with the arguments")), json, source, source);
}

/**
 * Reads the body of a message: any value.
 *
 * @returns the value as JSON @throws INVALID_REQUEST
 */
export function readMessage(json: string, source: string): string {
  return read(message, json, source, source);
}

/** @param parameterPlace where the schema of a parameter is */
function schemaOptions(parameterPlace: string): Pick<z.core.ToJSONSchemaParams, "io" | "unrepresentable" | "override"> {
  return {
    io: "input",
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema }) => {
      if (zodSchema === listItem) jsonSchema.$ref = parameterPlace;
    },
  };
}

/** The JSON schema of a transaction. */
export function transactionSchema(): Readonly<Record<string, unknown>> {
  return z.toJSONSchema(transaction, schemaOptions("#/$defs/parameter"));
}

/**
 * The JSON schemas of what this file reads, by name.
 *
 * @param place where a schema is, for the references of others to it
 */
export function documentSchemas(place: (name: string) => string): Readonly<Record<string, unknown>> {
  return schemasOf(place, { transaction, begin, work, commit, leave, operation, parameter, value, ...runSchemas });
}

/** JSON schemas by name, which refer to each other by their `place`. */
export function schemasOf(
  place: (name: string) => string,
  all: Readonly<Record<string, z.ZodType>>,
): Readonly<Record<string, unknown>> {
  const schemas = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries(all)) schemas.add(schema, { id });
  const made = z.toJSONSchema(schemas, { ...schemaOptions(place("parameter")), uri: place }).schemas;
  // Their place in the document is what names them.
  return Object.fromEntries(
    Object.entries(made).map(([name, { $id: _id, $schema: _schema, ...schema }]) => [name, schema]),
  );
}
