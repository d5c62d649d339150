/**
 * Checks the time at which a transaction began, which decides who waits for whose locks (runtime/engine/locks/order.ts).
 * All its participants must be told the same time. It must be later than every begin that its coordinator had heard of,
 * and a transaction that is run again keeps the start time of its first run.
 */

import type { NodeId, TransactionId } from "../../../protocols/index.ts";
import type { Envelope } from "../../../runtime/engine/index.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";

interface Age {
  /** Its start time must be later than this: the latest one that its coordinator had heard of. 0 where it is run again. */
  readonly after: number;
  /** Its start time must not be later than this: the start time of its first run. Infinity where this is the first run. */
  readonly since: number;
  /** The begin that the first request for work named; null: no work was requested yet. */
  began: number | null;
}

export class AgeRules implements Probe {
  private readonly world: World;
  private readonly report: (what: string) => void;
  private readonly ages = new Map<TransactionId, Age>();
  /** By node: the latest start time that it has heard of since its process started. */
  private readonly known = new Map<NodeId, number>();
  /** By number of a message: the latest start time that its sender had heard of. */
  private readonly sentWith = new Map<number, number>();

  constructor(world: World, report: (what: string) => void) {
    this.world = world;
    this.report = report;
  }

  begun({ id, since }: SchedulePlan): void {
    const after = since === 0 ? (this.known.get(this.world.coordinatorOf(id).name) ?? 0) : 0;
    this.ages.set(id, { after, since: since === 0 ? Number.POSITIVE_INFINITY : since, began: null });
  }

  started(node: NodeId): void {
    this.known.delete(node);
  }

  sent(from: NodeId, to: NodeId, { transaction: id, body, began }: Envelope, number: number): void {
    const heard = this.known.get(from);
    if (heard !== undefined) this.sentWith.set(number, heard);
    if (!("work" in body) || body.work === null) return;
    const age = this.ages.get(id);
    if (age === undefined) return;
    if (began === undefined) this.report(`${from} asks ${to} for work of ${id}, and does not say when that began`);
    else if (age.began === null) this.judge(id, age, began);
    else if (age.began !== began) this.report(`${id} began at ${age.began}, and ${to} is told ${began}`);
  }

  delivered(_from: NodeId, to: NodeId, { began = 0 }: Envelope, number: number): void {
    const told = Math.max(began, this.sentWith.get(number) ?? 0);
    if (told > (this.known.get(to) ?? 0)) this.known.set(to, told);
  }

  private judge(id: TransactionId, age: Age, began: number): void {
    age.began = began;
    if (began > age.since) this.report(`${id} is run again, and is taken for younger than its first run`);
    if (began <= age.after) this.report(`${id} counts as older than what its coordinator had heard of before it began`);
  }
}
