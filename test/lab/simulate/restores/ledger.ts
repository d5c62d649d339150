/**
 * Judges messages across restores. At rest each one has its effect once in each home of each consumer, unless nemcon has
 * named it: by the positions of a stopped consumer, or by a restore's report. No position or id stands for two messages.
 */

import type { RuleName } from "../../../../lab/simulate/checks/judges.ts";
import type { ReceivedMessage } from "../../../../node/client/index.ts";
import type { Restored } from "../../../../participant/index.ts";
import type { PlannedConsumer, RestoresPlan, Service } from "./draw.ts";
import type { ServiceStore } from "./nodes.ts";

export type Body = { readonly name: string; readonly nemconId?: string };
type StoreOf = (service: Service) => ServiceStore;

interface Delivery {
  readonly consumer: PlannedConsumer;
  readonly message: string;
  readonly position: number;
  /** null: it was parked. */
  readonly lane: number | null;
}

const LACKS = /(P\d) has gone back, and lacks (.*?)\. /g;

export class Ledger {
  /** What the run has met, so that a test can tell that its rules were at stake. */
  readonly met = new Set<"stop" | "parked" | "lost with its sender">();
  private readonly plan: RestoresPlan;
  private readonly report: (rule: RuleName, what: string) => void;
  private readonly deliveries: Delivery[] = [];
  /** By a position in a topic, or an id for inboxes: the message that has it. */
  private readonly owners = new Map<string, string>();
  /** The effects that nemcon has named as lost. */
  private readonly named = new Set<string>();
  private readonly newerThanBackup = new Set<PlannedConsumer>();
  private readonly reports: Restored[] = [];

  constructor(plan: RestoresPlan, report: Ledger["report"]) {
    this.plan = plan;
    this.report = report;
  }

  delivered(consumer: PlannedConsumer, { body, position, wasParked }: ReceivedMessage<Body>, lane: number, id: string) {
    this.deliveries.push({ consumer, message: body.name, position, lane: wasParked ? null : lane });
    for (const each of [`the position ${position} of ${consumer.sender}/${consumer.topic}`, `the id ${id}`]) {
      const owner = this.owners.getOrInsert(each, body.name);
      if (owner !== body.name) this.report("message positions", `${body.name} has ${each}, which ${owner} has had`);
    }
  }

  restored(report: Restored, store: ServiceStore): void {
    this.reports.push(report);
    for (const each of this.plan.consumers.filter(({ sender }) => sender === report.service))
      if (column(store, "SELECT topic FROM nemcon_consumers WHERE consumer = ?", each.name).length === 0)
        this.newerThanBackup.add(each);
  }

  stopped(consumer: PlannedConsumer, text: string): void {
    this.met.add("stop");
    const { homes, does, sender, name } = consumer;
    const isPlain = does !== "replies" && homes.length === 1 && this.plan.messageKeepMs === undefined;
    const own = this.deliveries.filter((each) => each.consumer === consumer);
    const wasParked = own.some(({ lane }) => lane === null);
    if (isPlain && !wasParked && this.reports.every(({ service }) => service !== sender))
      this.report("progress", `${name} could have gone back: ${text}`);
    for (const [, home, what = ""] of text.matchAll(LACKS)) {
      const first = Number(/messages (\d+) to/.exec(what)?.[1] ?? 0);
      const last = Number(/ to (\d+)/.exec(what)?.[1] ?? Number.POSITIVE_INFINITY);
      const lanes = what.startsWith("parked") ? null : Number(/ of lane (\d+)/.exec(what)?.[1] ?? 0);
      for (const { message, position, lane } of own)
        if (lane === lanes && position >= first && position <= last) this.named.add(`${name} ${home} ${message}`);
    }
  }

  /** A parked message is dropped if it has had an effect. The operator knows then which other homes lack it. */
  isToBeDropped(consumer: PlannedConsumer, { name }: Body, storeOf: StoreOf): boolean {
    this.met.add("parked");
    const lacking = consumer.homes.filter((home) => !effectsIn(storeOf(home), consumer).includes(name));
    if (lacking.length === consumer.homes.length) return false;
    for (const home of lacking) this.named.add(`${consumer.name} ${home} ${name}`);
    return true;
  }

  final(storeOf: StoreOf): void {
    for (const consumer of this.plan.consumers) {
      const { name, sender, topic, homes, does } = consumer;
      const sent = column(storeOf(sender), "SELECT message FROM sent WHERE topic = ?", topic);
      const own = this.deliveries.filter((each) => each.consumer === consumer);
      for (const home of homes) {
        const effects = effectsIn(storeOf(home), consumer);
        for (const message of new Set([...sent, ...own.map((each) => each.message)])) {
          const count = effects.filter((each) => each === message).length;
          const positions = own.flatMap((each) => (each.message === message ? each.position : []));
          const isLost = !sent.includes(message) && positions.some((each) => this.isBeyondCopy(consumer, each));
          if (isLost) this.met.add("lost with its sender");
          if (count === 1 || (count === 0 && (isLost || this.named.has(`${name} ${home} ${message}`)))) continue;
          // A message without an id that was prepared in the backup has two positions, and such an inbox gets both.
          const isUnknown = does === "inbox" && topic === "orders" && this.newerThanBackup.has(consumer);
          if (isUnknown && count > 1 && count <= new Set(positions).size) continue;
          const at = `at ${[...new Set(positions)].join(", ") || "no position that was delivered"}`;
          this.report("taken once", `${message} of ${sender}, ${at}, has ${count} effects for ${name} at ${home}`);
        }
      }
    }
  }

  /** Whether the report of a restore says that its copy ends before this position. */
  private isBeyondCopy({ sender, topic }: PlannedConsumer, position: number): boolean {
    return this.reports.some(({ service, positions = [] }) => {
      const last = positions.find((each) => each.topic === topic && each.consumer === undefined)?.position ?? 0;
      return service === sender && position > last;
    });
  }
}

function effectsIn(store: ServiceStore, { name, does }: PlannedConsumer): string[] {
  return column(store, `SELECT message FROM ${does === "inbox" ? "inbox" : "effect"} WHERE consumer = ?`, name);
}

function column(store: ServiceStore, sql: string, parameter: string): string[] {
  return store.inFile((file) => file.prepare<[string], string>(sql).pluck().all(parameter));
}
