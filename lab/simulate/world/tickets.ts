/**
 * The tickets in a simulated database server, behind the shipped `WithTickets`: what `nemcon.join` and its table do in
 * PostgreSQL. Parts run on the connections of services, so they go on when the participant crashes.
 *
 * A prepared part is listed at once, and belongs to its session until the service has released its fence. If it is ended
 * before that handover, the server confirms it, and keeps the part's locks without listing it, as MySQL does.
 *
 * In the workload `tickets`, each service runs two statements. Most join in a simulated database server and prepare
 * there; the others join at the coordinator, as all do where the database has no `nemcon.join`. A branch has up to
 * three tickets, with or without statements of its own.
 *
 * Services have three faults, beside those of every run over external databases. A `late` service stalls half way, and
 * may prepare after the abort. One that `dies` ends half way, and a `repeated` one gets its request again within 2.5 s.
 *
 * The caller of a late or dead service either reports the failure, or does not notice it and asks for the commit. Every
 * statement of a committed transaction must be applied once, and none of an aborted one.
 */

import { transactionOf } from "../../../participant/resources/external/parts.ts";
import type { BranchFailure } from "../../../participant/resources/external/resource.ts";
import type { PartState } from "../../../participant/resources/external/part-states.ts";
import type { WatchedPart } from "../../../participant/resources/external/tickets.ts";
import type { Decision, ResourceRequest, TransactionId } from "../../../protocols/index.ts";
import type { ResourceAnswer } from "../../../runtime/engine/index.ts";
import type { FakeResource } from "./resource.ts";
import { bytes } from "./work.ts";

export interface TicketRow {
  readonly hash: string;
  state: "unused" | "working" | "prepared" | "rolled-back" | "unlisted";
  /** It is prepared, and has not left its session yet. */
  isFenced?: boolean;
  /** The participant cancels the waits of its part. */
  isWithdrawn?: true;
}

/** The start time of a part that its participant has forgotten: it is younger than any other. */
const YOUNGEST = Number.MAX_SAFE_INTEGER;

export class SimulatedTickets {
  /** By the id of the part. */
  readonly rows = new Map<string, TicketRow>();
  /** The parts that the participant's process knows. */
  watched: () => Iterable<WatchedPart> = () => [];
  /** Called with each answer to a statement of a part. */
  onAnswer: (id: string, answer: ResourceAnswer | null) => void = () => undefined;
  private readonly store: FakeResource;
  private readonly canPrepare: boolean;

  constructor(store: FakeResource, canPrepare: boolean) {
    this.store = store;
    this.canPrepare = canPrepare;
  }

  /** @returns the id of the part; null: the ticket is in use, used, or over */
  join(hash: string): string | null {
    const [id, row] = this.rows.entries().find(([, each]) => each.hash === hash) ?? [];
    if (id === undefined || row?.state !== "unused") return null;
    row.state = "working";
    return id;
  }

  /** Runs a statement of a service. */
  work(id: string, statement: string, mayWait: boolean): "done" | "waits" | "failed" {
    const result = this.execute(
      id,
      { act: "work", item: 0, work: bytes(statement) },
      mayWait && !this.row(id).isWithdrawn,
    );
    if (result?.kind === "blocked") return "waits";
    return result?.kind === "worked" && result.ok ? "done" : "failed";
  }

  /** Runs the statement that `nemcon.join` has returned. @returns false: the part is rolled back */
  prepare(id: string): boolean {
    const result = this.execute(id, { act: "prepare", work: null }, false);
    const isPrepared = result?.kind === "prepared" && result.vote === "yes";
    if (isPrepared) Object.assign(this.row(id), { state: "prepared", isFenced: true });
    else this.rollBack(id);
    return isPrepared;
  }

  handOver(id: string): void {
    this.row(id).isFenced = false;
  }

  /** What the participant finds when it asks for the fence. */
  protected seesFence(id: string): boolean {
    return this.rows.get(id)?.isFenced === true;
  }

  /** The row is back afterwards, and shows that its ticket is used. */
  rollBack(id: string): void {
    this.apply(id, "abort");
    this.row(id).state = "rolled-back";
  }

  give(id: string, hash: string): BranchFailure | null {
    if (!this.canPrepare) return { reason: "CANNOT_PREPARE", detail: "" };
    if (!this.rows.has(id)) this.rows.set(id, { hash, state: "unused" });
    return null;
  }

  release(id: string): boolean {
    return this.rows.get(id)?.state === "unused" && this.rows.delete(id);
  }

  look(id: string): PartState {
    const kind = this.rows.get(id)?.state ?? "gone";
    if (kind === "unlisted" || this.seesFence(id)) return { kind: "working" };
    return kind === "unused" ? { kind, role: "participant" } : { kind };
  }

  prepared(): string[] {
    return [...this.rows].filter(([, { state }]) => state === "prepared").map(([id]) => id);
  }

  /** @returns whether the part was prepared, and so has ended */
  finish(id: string, decision: Decision): boolean {
    if (this.rows.get(id)?.state !== "prepared" || this.seesFence(id)) return false;
    if (this.row(id).isFenced === true) this.row(id).state = "unlisted";
    else if (decision === "abort") this.rollBack(id);
    else {
      this.apply(id, "commit");
      this.rows.delete(id);
    }
    return true;
  }

  /** Deletes a ticket, unless a part holds its row. */
  delete(id: string): "withdrawn" | "held" | "gone" {
    const row = this.rows.get(id);
    if (row === undefined) return "gone";
    row.isWithdrawn = true;
    if (isHeld(row)) return "held";
    this.rows.delete(id);
    return "withdrawn";
  }

  sweep(needed: ReadonlySet<TransactionId>): void {
    for (const id of this.rows.keys()) if (!needed.has(transactionOf(id))) this.delete(id);
  }

  private execute(id: string, request: ResourceRequest, mayWait: boolean): ResourceAnswer | null {
    const began = [...this.watched()].find((part) => part.id === id)?.began ?? YOUNGEST;
    const [result = null] = this.store.execute([{ transaction: id, request, began, mayWait }]);
    this.onAnswer(id, result);
    return result;
  }

  private apply(id: string, decision: Decision): void {
    this.store.apply([{ transaction: id, request: { act: decision }, began: 0, mayWait: false }]);
    this.store.applied();
  }

  private row(id: string): TicketRow {
    const row = this.rows.get(id);
    if (row === undefined) throw new Error(`the ticket of ${id} was deleted while its part held it`);
    return row;
  }
}

function isHeld({ state }: TicketRow): boolean {
  return state !== "unused" && state !== "rolled-back";
}
