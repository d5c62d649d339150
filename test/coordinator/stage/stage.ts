/** A scripted cluster with the calls of its clients. Unless a test says otherwise, the caller is ann. */

import type { BeginCall, SubmitCall, WorkCall } from "../../../coordinator/transactions/calls.ts";
import type { KeyedCall } from "../../../coordinator/transactions/keys/keyed.ts";
import type { OpenTransaction } from "../../../coordinator/transactions/open-transactions.ts";
import { assert, type Answer, type TransactionId } from "../../../protocols/index.ts";
import { packWork, ticketOperation, ticketsIn, type BranchOperation } from "../../../runtime/base/values/index.ts";
import { idInBlock } from "../../../runtime/api/grpc/index.ts";
import type { TransactionStatus } from "../../../runtime/api/index.ts";
import { ScriptedCluster } from "./cluster.ts";
import { branchesAt, KEY, sender, WAITING } from "./values.ts";

type Transaction = Pick<OpenTransaction, "id">;

const SUBMIT = {
  id: null,
  caller: "ann",
  protocol: "",
  timeoutMs: 0,
  patienceMs: Infinity,
  branches: branchesAt(["a", "b"]),
};

export class Stage extends ScriptedCluster {
  readonly calls = this.coordinator.interactiveCalls;
  readonly interactive = this.coordinator.interactive;
  readonly openTransactions = this.coordinator.openTransactions;

  /** Submits work for `a` and `b`. The list of answers grows as they come. */
  submit(more: Partial<SubmitCall> = {}): { id: TransactionId; answers: Answer[] } {
    const answers: Answer[] = [];
    const id = this.coordinator.submits.submit({ ...SUBMIT, ...more }, (answer, about) => {
      assert(about === (more.id ?? id), "an answer names its own transaction");
      answers.push(answer);
    });
    return { id, answers };
  }

  /** As `submit`, with a key and 1,000 ms. @returns the answers as they come, each with its transaction */
  submitWithKey(more: Partial<KeyedCall> = {}): (Answer & Transaction)[] {
    const answers: (Answer & Transaction)[] = [];
    const call = { ...SUBMIT, timeoutMs: 1_000, key: KEY, ...more };
    this.coordinator.submits.submitWithKey(call, (answer, id) => answers.push({ ...answer, id }));
    return answers;
  }

  /** An id that ann was given, and has not used. */
  givenId(): TransactionId {
    const block = this.coordinator.openBlock(1, "ann");
    return idInBlock(block, block.first, "");
  }

  begin(call: BeginCall = {}, protocol = "2pc"): OpenTransaction {
    const open = this.openTransactions.get(this.interactive.begin(protocol, { caller: "ann", ...call }).id);
    assert(open !== undefined, "a transaction that has just begun is open");
    return open;
  }

  /** Sends one operation, by default to `a`. */
  startWork({ id }: Transaction, operation: BranchOperation, more: Partial<WorkCall> = {}, by = sender("ann")) {
    const call = { transaction: id, participant: "a", operations: [operation], timeoutMs: 0, last: false };
    return this.calls.execute(by, { ...call, pack: packWork, ...more });
  }

  work(...call: Parameters<Stage["startWork"]>) {
    return this.settled(this.startWork(...call));
  }

  commit({ id }: Transaction, { timeoutMs = 0, value = "" } = {}, by = sender("ann")) {
    return this.settled(this.calls.commit(by, { transaction: id, timeoutMs, value }));
  }

  abort({ id }: Transaction, detail?: string) {
    return this.settled(new Promise<Answer>((resolve) => this.interactive.abort(id, resolve, detail)));
  }

  async status({ id }: Transaction) {
    return this.settled(this.coordinator.queries.status(id));
  }

  /** @returns the changes that a watcher hears of from now on */
  watch(): TransactionStatus[] {
    const changes: TransactionStatus[] = [];
    this.coordinator.queries.watch((status) => changes.push(status));
    return changes;
  }

  async ticket(transaction: Transaction, participant = "a"): Promise<string> {
    const given = await this.work(transaction, ticketOperation(), { participant });
    assert(given !== WAITING && given?.kind === "done", "the ticket is given");
    return ticketsIn(given.result).join();
  }

  /** A ticket with which this caller has joined. */
  async joined(transaction: Transaction, holder = "bob", participant = "a"): Promise<string> {
    const ticket = await this.ticket(transaction, participant);
    this.calls.parties.join(sender(holder), ticket);
    return ticket;
  }
}
