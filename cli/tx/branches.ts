/**
 * Branches from `--on PARTICIPANT SQL`, with `--parameters`, `--expect-rows` and `--for-update` for the statement before,
 * from `--send PARTICIPANT TOPIC JSON`, with `--message-key` and `--delay-ms` for the message before, and from
 * `--call PARTICIPANT.OPERATION JSON`.
 */

import type { Command } from "commander";
import { millisecondsIn } from "../../runtime/base/text/index.ts";
import type { CallOperation, MessageOperation, SqlOperation } from "../../runtime/base/values/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import type { BranchDocument } from "../../runtime/api/document/index.ts";

interface Step {
  readonly participant: string;
  readonly operation: SqlOperation | MessageOperation | CallOperation;
  /** The parameters of the statement, or the message, as JSON; null: there are no parameters. */
  readonly json: string | null;
}

/** Collects statements and messages in the order of the options. */
export class Branches {
  private readonly steps: Step[] = [];
  private waiting: string | null = null;
  private message: readonly string[] = [];
  private called: { readonly participant: string; readonly name: string } | null = null;

  /** --on takes two words, which commander passes one by one. */
  private readonly on = (word: string): Branches => {
    if (this.waiting === null) this.waiting = word;
    else {
      const operation: SqlOperation = { kind: "sql", statement: word, parameters: [], expectRows: null };
      this.steps.push({ participant: this.waiting, operation, json: null });
      this.waiting = null;
    }
    return this;
  };

  /** --send takes three words. */
  private readonly send = (word: string): Branches => {
    const [participant, topic] = this.message;
    if (participant === undefined || topic === undefined) {
      if (word === "") throw usage("--send takes a participant, a topic and a JSON value.");
      this.message = [...this.message, word];
      return this;
    }
    this.message = [];
    const operation: MessageOperation = { kind: "message", topic, key: "", body: "", delayMs: 0 };
    this.steps.push({ participant, operation, json: word });
    return this;
  };

  /** --call takes an operation and its arguments. */
  private readonly call = (word: string): Branches => {
    if (this.called === null) {
      const [participant = "", ...name] = word.split(".");
      if (participant === "" || name.join("") === "")
        throw usage(`--call takes PARTICIPANT.OPERATION and its arguments as JSON, not "${word}".`);
      this.called = { participant, name: name.join(".") };
      return this;
    }
    const { participant, name } = this.called;
    this.called = null;
    this.steps.push({ participant, operation: { kind: "call", name, arguments: {} }, json: word });
    return this;
  };

  private change(option: string, change: Partial<SqlOperation>, parameters: string | null = null): Branches {
    const last = this.steps.at(-1);
    if (last?.operation.kind !== "sql" || this.waiting !== null)
      throw usage(`${option} must come after --on PARTICIPANT SQL.`);
    this.steps.splice(-1, 1, { ...last, operation: { ...last.operation, ...change }, json: parameters ?? last.json });
    return this;
  }

  private changeMessage(option: string, change: Partial<MessageOperation>): Branches {
    const last = this.steps.at(-1);
    if (last?.operation.kind !== "message" || this.message.length > 0)
      throw usage(`${option} must come after --send PARTICIPANT TOPIC JSON.`);
    this.steps.splice(-1, 1, { ...last, operation: { ...last.operation, ...change } });
    return this;
  }

  private readonly messageKey = (key: string): Branches => this.changeMessage("--message-key", { key });

  private readonly delay = (text: string): Branches => {
    const delayMs = millisecondsIn(text);
    if (delayMs === null || delayMs >= 1e15)
      throw usage(`--delay-ms takes a whole number, not "${text}". A duration like 5s will do too.`);
    return this.changeMessage("--delay-ms", { delayMs });
  };

  private readonly parameters = (text: string): Branches => this.change("--parameters", {}, text);

  private readonly expectRows = (text: string): Branches => {
    if (!/^\d{1,15}$/.test(text)) throw usage(`--expect-rows takes a whole number, not "${text}".`);
    return this.change("--expect-rows", { expectRows: Number(text) });
  };

  private readonly forUpdate = (): Branches => this.change("--for-update", { forUpdate: true });

  /** Adds these options to a command. */
  static addTo(command: Command): Branches {
    const branches = new Branches();
    command
      .option(
        "--on <participant-sql...>",
        "a participant and one SQL statement for it; repeat it for more statements",
        branches.on,
      )
      .option(
        "--parameters <json>",
        "parameters of the preceding statement: a list for ?, an object for :name",
        branches.parameters,
      )
      .option(
        "--expect-rows <number>",
        "abort unless the preceding statement changes, or returns, this many rows",
        branches.expectRows,
      )
      .option(
        "--for-update",
        "lock the rows that the preceding SELECT reads, as if it wrote them, until the transaction ends",
        branches.forUpdate,
      )
      .option(
        "--call <participant.operation-json...>",
        "an operation that a participant's owner has defined, and its arguments",
        branches.call,
      )
      .option(
        "--send <participant-topic-json...>",
        "a participant, a topic and a message, which is published only if the transaction commits",
        branches.send,
      )
      .option("--message-key <key>", "messages with the same key keep their order", branches.messageKey)
      .option("--delay-ms <number>", "delay the delivery of the preceding message by this time", branches.delay);
    return branches;
  }

  /**
   * Returns one branch for each participant, with its statements and messages in their order.
   *
   * @throws USAGE, INVALID_REQUEST
   */
  async taken(): Promise<BranchDocument[]> {
    if (this.waiting !== null)
      throw usage(`--on takes a participant and a statement; after "${this.waiting}" the statement is missing.`);
    if (this.message.length > 0) throw usage("--send takes a participant, a topic and a JSON value.");
    if (this.called !== null)
      throw usage(`--call takes arguments as JSON; after "${this.called.name}" they are missing, such as '{}'.`);
    const branches = new Map<string, Step["operation"][]>();
    for (const { participant, operation, json } of this.steps) {
      const whole = json === null ? operation : await withJson(operation, json);
      branches.set(participant, [...(branches.get(participant) ?? []), whole]);
    }
    return [...branches].map(([participant, operations]) => ({ participant, operations }));
  }
}

/** Loads what reads JSON only for a command that has some. */
async function withJson(operation: Step["operation"], json: string): Promise<Step["operation"]> {
  const { readArguments, readMessage, readParameters } = await import("../../runtime/api/document/index.ts");
  if (operation.kind === "call") return { ...operation, arguments: readArguments(json, "--call") };
  if (operation.kind === "sql") return { ...operation, parameters: readParameters(json, "--parameters") };
  return { ...operation, body: readMessage(json, "--send") };
}
