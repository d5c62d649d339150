/**
 * Operations that the owner of a participant defines: callers name one with its arguments, and do not know its tables. They
 * are statements in a YAML file, or functions of the process that embeds the participant (docs/reference/applications.md). In a
 * branch the statements or the function take the place of the call.
 */

import { randomUUID } from "node:crypto";
import { isAsyncFunction } from "node:util/types";
import { z } from "zod";
import { isError, NemconError, suggestion, withoutFileFormat } from "../../runtime/base/errors/index.ts";
import { yamlContentOf } from "../../runtime/host/config/index.ts";
import type { OperationGroup } from "../../runtime/server/index.ts";
import {
  mistakeInText,
  parameterToJsonText,
  valueFrom,
  type BranchOperation,
  type BranchWork,
  type CallOperation,
  type ForgetOperation,
  type ParameterValue,
  type PartAct,
  type SqlOperation,
  type SqlValue,
} from "../../runtime/base/values/index.ts";
import { isMistake, runFunction, type OperationFunction } from "./operation-functions.ts";
import { tokensOf } from "../sql/tokens.ts";
import type {
  DatabaseOperation,
  DefinedStatement,
  FunctionOperation,
  RefusedOperation,
  ResolvedWork,
} from "../tables/index.ts";

const types = ["integer", "number", "text", "blob", "boolean", "decimal", "timestamp", "json", "array"] as const;
/** Those of a function, which runs beside SQLite. */
const plainTypes = ["integer", "number", "text", "blob"] as const;
type ArgumentType = (typeof types)[number];

const text = z.string({ error: "expected a statement" }).min(1, "expected a statement");
const statement = z.union(
  [
    text.transform((sql) => ({ sql, rows: null, otherwise: undefined, forUpdate: false })),
    z
      .strictObject({
        sql: text,
        rows: z.int().min(0).nullable().default(null),
        otherwise: z.string().min(1).optional(),
        forUpdate: z.boolean().default(false),
      })
      .refine(({ rows, otherwise }) => rows !== null || otherwise === undefined, "otherwise: expected rows beside it"),
  ],
  { error: "expected SQL, or an object with sql, and perhaps rows, otherwise and forUpdate" },
);
const argumentsOf = <Type extends ArgumentType>(known: readonly Type[]) =>
  z.record(z.string().regex(/^\w+$/, "expected a name"), z.enum(known, `expected ${known.join(", ")}`)).default({});
const definition = z.strictObject({
  arguments: argumentsOf(types),
  statements: z.array(statement, { error: "expected a list of statements" }).min(1, "expected at least one statement"),
});
const definitions = z.record(z.string(), definition, { error: "expected operations by their names" });
const functions = z.record(
  z.string(),
  z.strictObject({
    arguments: argumentsOf(plainTypes),
    run: z
      .custom<OperationFunction["run"]>((value) => typeof value === "function", "expected a function")
      .refine(
        (value) => !isAsyncFunction(value),
        "expected a function that is not async: the transaction does not wait",
      ),
  }),
);

/** What a participant's owner names in place of each operation that is not the owner's own (docs/operate/security.md). */
const groupOf: Readonly<Record<Exclude<BranchOperation["kind"], "call">, OperationGroup>> = {
  sql: "sql",
  message: "messages",
  take: "messages",
  fail: "messages",
  parked: "messages",
  forget: "messages",
  rewind: "messages",
  receipt: "messages",
  lease: "locks",
  fence: "locks",
  ticket: "tickets",
};

type Values = Readonly<Record<string, ParameterValue>>;

interface Definition {
  readonly arguments: ReadonlyMap<string, ArgumentType>;
  /** What takes the place of a call. @param name with the participant's */
  readonly operations: (name: string, values: Values) => readonly DatabaseOperation[];
}

/** @param name the operation's, with the participant's */
type OnMistake = (error: Error, name: string) => void;

export interface DefinedOperationsOptions {
  /** The participant's name, for messages. */
  readonly participant: string;
  /** The YAML file; empty: there is none. */
  readonly file: string;
  /** Operations that are functions. Default: none. */
  readonly functions?: Readonly<Record<string, OperationFunction>>;
  /** Told of errors that show a mistake in a function, since callers only get the message. Default: nobody is. */
  readonly onMistake?: OnMistake;
  /** Whether callers may send statements of their own. */
  readonly sql: "allowed" | "refused";
  /** Finds the names of a statement's parameters. Default: by the rules of SQLite. */
  readonly parameterNames?: ((sql: string) => string[]) | undefined;
  /** Whether a caller with this right may run an operation, or one of these groups of them. Default: each may run all. */
  readonly mayRun?: (caller: string, operation: string | null, right: "submit" | "operate") => boolean;
  /** Told of each admitted request to delete a consumer, which is an operator's act. Default: nobody is. */
  readonly onForget?: (caller: string, operation: ForgetOperation) => void;
}

export class DefinedOperations {
  private readonly participant: string;
  private readonly known: ReadonlyMap<string, Definition>;
  private readonly lent = new Map<string, readonly DefinedStatement[]>();
  private readonly offeredParts = new Map<string, PartAct>();
  private readonly mayRun: Required<DefinedOperationsOptions>["mayRun"];
  private readonly onForget: Required<DefinedOperationsOptions>["onForget"];
  /** Whether callers may send statements of their own. */
  readonly allowsSql: boolean;
  readonly hasFunctions: boolean;

  /** @throws NemconError CONFIG_INVALID, CONFIG_UNREADABLE */
  constructor({
    participant,
    file,
    functions: given = {},
    onMistake = () => undefined,
    sql,
    parameterNames = parametersOf,
    mayRun = () => true,
    onForget = () => undefined,
  }: DefinedOperationsOptions) {
    this.participant = participant;
    this.mayRun = mayRun;
    this.onForget = onForget;
    const known = file === "" ? new Map<string, Definition>() : readDefinitions(file, parameterNames);
    for (const [name, defined] of definitionsOf(given, onMistake)) {
      if (known.has(name)) throw invalid("operations", `${file} has ${name}, too`);
      known.set(name, defined);
    }
    const group = Object.values(groupOf).find((name) => known.has(name));
    if (group !== undefined)
      throw invalid(file || "operations", `${group}: expected another name, since rights of callers have this one`);
    this.known = known;
    this.hasFunctions = Object.keys(given).length > 0;
    this.allowsSql = sql === "allowed";
  }

  /** The work with statements and functions in place of calls; or why it can't be done. */
  resolve(work: BranchWork): ResolvedWork | RefusedOperation {
    const { operations } = work;
    const [first] = operations;
    const part = first?.kind === "call" && operations.length === 1 ? this.offeredParts.get(first.name) : undefined;
    if (part !== undefined)
      return this.mayRun(work.caller, groupOf.sql, "submit")
        ? { ...work, operations: [], part }
        : mayNot(work.caller, `use SQL at ${this.participant}`);
    const forbidden = this.admit(work);
    if (forbidden !== null) return forbidden;
    if (this.allowsSql && !operations.some(isCall)) return work;
    const resolved: ResolvedWork["operations"][number][] = [];
    for (const operation of operations) {
      if (operation.kind === "sql" && !this.allowsSql) return this.refused("takes no SQL from outside");
      if (operation.kind !== "call") {
        resolved.push(operation);
        continue;
      }
      const own = this.operationsOf(operation);
      if ("reason" in own) return own;
      resolved.push(...own);
    }
    return { ...work, operations: resolved };
  }

  /**
   * Lets the participant run its own statements through a coordinator, also where SQL is refused. They are an operation
   * under a name that nobody can guess, until `use` has ended.
   */
  async lend(statements: readonly SqlOperation[], use: (call: CallOperation) => Promise<void>): Promise<void> {
    const name = randomUUID();
    const parts = statements.map((each, at) =>
      at < statements.length - 1 ? { ...each, isPart: true as const } : each,
    );
    this.lent.set(name, parts);
    await use({ kind: "call", name, arguments: {} }).finally(() => this.lent.delete(name));
  }

  /** As `lend`, for the beginning or the end of a part. */
  offerPart<Result>(act: PartAct, use: (call: CallOperation) => Promise<Result>): Promise<Result> {
    const name = randomUUID();
    this.offeredParts.set(name, act);
    return use({ kind: "call", name, arguments: {} }).finally(() => this.offeredParts.delete(name));
  }

  private operationsOf({ name, arguments: given }: CallOperation): readonly DatabaseOperation[] | RefusedOperation {
    const lent = this.lent.get(name);
    if (lent !== undefined) return lent;
    const defined = this.known.get(name);
    if (defined === undefined) {
      const meant = suggestion(name, [...this.known.keys()]);
      return this.refused(`has no operation "${name}"${meant === null ? "" : `; did you mean ${meant}?`}`);
    }
    const place = `${this.participant}.${name}`;
    const unknown = Object.keys(given).find((argument) => !defined.arguments.has(argument));
    if (unknown !== undefined) {
      const names = [...defined.arguments.keys()].join(", ");
      return refusal(
        `${place} has no argument ${unknown}; ${names === "" ? "it has none" : `its arguments are ${names}`}.`,
      );
    }
    const values: Record<string, ParameterValue> = {};
    for (const [argument, type] of defined.arguments) {
      const value = Object.hasOwn(given, argument) ? given[argument] : undefined;
      const converted = value === undefined ? null : valueAs(type, value);
      if (converted === null) return refusal(`${place}: ${argument}: expected ${type}, got ${kindOf(value)}.`);
      values[argument] = converted;
    }
    return defined.operations(place, values);
  }

  /** As `forbidden`, for work that is about to run. */
  admit(work: BranchWork): RefusedOperation | null {
    const forbidden = this.forbidden(work);
    if (forbidden !== null) return forbidden;
    if (work.operations.some((each) => each.kind === "ticket" && each.act === "give" && each.hash === ""))
      return refusal("A ticket needs an interactive transaction: use transact or begin, and not submit.");
    // The home of a key may get no operation at all.
    if (work.heading.kind === "key" && !this.mayRun(work.caller, null, "submit"))
      return mayNot(work.caller, `keep idempotency keys at ${this.participant}`);
    for (const operation of work.operations) if (operation.kind === "forget") this.onForget(work.caller, operation);
    return null;
  }

  /** Why the caller may not run one of the operations; null: it may run all. */
  forbidden({ caller, operations }: Pick<BranchWork, "caller" | "operations">): RefusedOperation | null {
    const operation = operations.find((each) => {
      const name = each.kind === "call" ? each.name : groupOf[each.kind];
      // Operators retry and drop parked messages.
      if (each.kind === "parked" && this.mayRun(caller, name, "operate")) return false;
      // A coordinator's own work names no caller.
      if (each.kind === "receipt") return caller !== "";
      return !this.mayRun(caller, name, each.kind === "forget" || each.kind === "rewind" ? "operate" : "submit");
    });
    return operation === undefined ? null : mayNot(caller, this.inWords(operation));
  }

  private inWords(operation: BranchOperation): string {
    const { participant } = this;
    if (operation.kind === "call") return `call ${participant}.${operation.name}`;
    if (operation.kind === "forget") return `delete a consumer at ${participant}: that needs the right operate`;
    if (operation.kind === "rewind") return `rewind a consumer at ${participant}: that needs the right operate`;
    return `use ${operation.kind === "sql" ? "SQL" : groupOf[operation.kind]} at ${participant}`;
  }

  private refused(what: string): RefusedOperation {
    const names = [...this.known.keys()].join(", ");
    return refusal(`${this.participant} ${what}.${names === "" ? "" : ` Its operations are ${names}.`}`);
  }
}

function isCall({ kind }: BranchWork["operations"][number]): boolean {
  return kind === "call";
}

function mayNot(caller: string, what: string): RefusedOperation {
  const who = caller === "" ? "Callers without a certificate or token" : caller;
  return { reason: "OPERATION_FORBIDDEN", detail: `${who} may not ${what}.` };
}

function refusal(detail: string): RefusedOperation {
  return { reason: "STATEMENT_REFUSED", detail };
}

/** @returns null: it is of another type */
function valueAs(type: ArgumentType, given: ParameterValue): ParameterValue {
  // Where a number is expected, a boolean is 0 or 1.
  const value = typeof given === "boolean" && (type === "integer" || type === "number") ? BigInt(given) : given;
  const digits = digitsIn(value);
  switch (type) {
    case "integer":
      return typeof value === "bigint" ? value : null;
    case "number":
      if (digits !== null) return Number(digits);
      return typeof value === "number" ? value : typeof value === "bigint" ? Number(value) : null;
    case "text":
      return typeof value === "string" ? value : null;
    case "blob":
      return value instanceof Uint8Array ? value : null;
    case "boolean":
      // A value that was read from SQLite or MySQL is 0 or 1.
      return typeof value === "boolean" ? value : value === 0n || value === 1n ? value === 1n : null;
    case "decimal":
    case "timestamp": {
      const typed =
        digits !== null ? { type, text: digits } : typeof value === "object" ? value : { type, text: String(value) };
      return typed !== null && "text" in typed && typed.type === type && mistakeInText(typed) === null ? typed : null;
    }
    case "json":
      if (value === null || value instanceof Uint8Array) return null;
      if (typeof value === "object" && value.type === type) return value;
      return { type, text: parameterToJsonText(value) };
    case "array":
      return typeof value === "object" && value !== null && "items" in value ? value : null;
    default:
      return type satisfies never;
  }
}

/** A number with more digits than a double holds comes as JSON (runtime/api/document); null: the value is none. */
function digitsIn(value: ParameterValue): string | null {
  const isJson = typeof value === "object" && value !== null && "text" in value && value.type === "json";
  return isJson && /^-?\d+\.\d+$/.test(value.text) ? value.text : null;
}

/** Never the value itself: the reason for an abort is stored, and other callers can read it. */
function kindOf(value: ParameterValue | undefined): string {
  if (value === undefined) return "nothing";
  if (value === null) return "null";
  if (value instanceof Uint8Array) return "a blob";
  if (typeof value === "string") return "a text";
  if (typeof value === "boolean") return "a boolean";
  if (typeof value === "object")
    return value.type === "array" ? "an array" : value.type === "json" ? "JSON" : `a ${value.type}`;
  return typeof value === "bigint" ? "an integer" : "a floating-point number";
}

/** @throws NemconError CONFIG_INVALID */
function definitionsOf(
  given: Readonly<Record<string, OperationFunction>>,
  onMistake: OnMistake,
): Map<string, Definition> {
  const { data, error } = functions.safeParse(given);
  if (error !== undefined) throw invalid("operations", firstOf(error));
  return new Map(
    Object.entries(data).map(([name, operation]) => {
      const operations: Definition["operations"] = (place, values) => {
        const own = Object.fromEntries(
          Object.entries(values).map(([argument, value]) => [argument, valueFrom(value as SqlValue, false)]),
        );
        const run: FunctionOperation["run"] = (execute) => {
          try {
            return runFunction(operation, own, execute);
          } catch (error) {
            if (isMistake(error)) onMistake(error, place);
            throw error;
          }
        };
        return [{ kind: "function", name: place, run }];
      };
      return [name, { arguments: new Map(Object.entries(operation.arguments)), operations }];
    }),
  );
}

/** @throws NemconError CONFIG_INVALID, CONFIG_UNREADABLE */
function readDefinitions(file: string, parameterNames: (sql: string) => string[]): Map<string, Definition> {
  const { data, error } = definitions.safeParse(withoutFileFormat(file, contentOf(file)));
  if (error !== undefined) throw invalid(file, firstOf(error));
  return new Map(
    Object.entries(data).map(([name, { arguments: given, statements }]) => {
      const known = new Map(Object.entries(given));
      const whole = statements.map((each) => ({ ...each, uses: parameterNames(each.sql) }));
      const used = new Set(whole.flatMap(({ uses }) => uses));
      for (const argument of used)
        if (!known.has(argument))
          throw invalid(file, `${name}: a statement has :${argument}, which is not a declared argument`);
      for (const argument of known.keys())
        if (!used.has(argument))
          throw invalid(file, `${name}: no statement has the argument ${argument}, as :${argument}`);
      const operations: Definition["operations"] = (_, values) =>
        whole.map(({ sql, rows, otherwise, forUpdate, uses }, at): DefinedStatement => {
          const parameters = Object.fromEntries(uses.map((argument) => [argument, values[argument] ?? null]));
          const own = {
            kind: "sql",
            statement: sql,
            parameters,
            expectRows: rows,
            ...(forUpdate ? { forUpdate } : {}),
            ...(otherwise === undefined ? {} : { otherwise }),
          } as const;
          return at === whole.length - 1 ? own : { ...own, isPart: true };
        });
      return [name, { arguments: known, operations }];
    }),
  );
}

function firstOf({ issues: [first] }: z.ZodError): string {
  return `${first?.path.join(".")}: ${first?.message}`;
}

function contentOf(file: string): unknown {
  try {
    return yamlContentOf(file);
  } catch (cause) {
    const what = isError(cause) ? cause.message : String(cause);
    if (!(isError(cause) && "syscall" in cause)) throw invalid(file, what.replace(`${file}:`, "line "));
    throw new NemconError("CONFIG_UNREADABLE", `The operations in ${file} can't be read: ${what}.`, { cause });
  }
}

function invalid(file: string, what: string): NemconError {
  return new NemconError("CONFIG_INVALID", `${file}: ${what} (docs/reference/applications.md).`, {
    details: { file },
  });
}

/** The names of a statement's parameters. */
function parametersOf(sql: string): string[] {
  const names = tokensOf(sql).flatMap(({ kind, text: written }) => (kind === "parameter" ? [written.slice(1)] : []));
  return [...new Set(names)];
}
