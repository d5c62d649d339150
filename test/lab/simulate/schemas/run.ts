/**
 * One simulated run over drawn schemas: bursts of transactions reach two shipped SQLite resources, a third of them is
 * meant to fail, and processes crash, disks fill and other programs write meanwhile.
 */

import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { randomFor, type SeededRandom } from "../../../../lab/random.ts";
import { safeNames } from "../../../../lab/simulate/capabilities.ts";
import type { Probe } from "../../../../lab/simulate/world/probe.ts";
import { World } from "../../../../lab/simulate/world/world.ts";
import type { NodeId, ProtocolName, TransactionId } from "../../../../protocols/index.ts";
import { drawSchema } from "./draw-schema.ts";
import { type DrawnStatement, newestQuery, WorkDrawer } from "./draw-work.ts";
import { CLOSES, JudgedStore, OPENS } from "./judged-store.ts";

const BURSTS = 12;
const BETWEEN_BURSTS_MS = 150;
/** The time that transactions have to end after the last fault. */
const HEALING_MS = 240_000;

export interface RunOutcome {
  /** The first broken rule, with the story that led to it; null: none. */
  readonly broken: { readonly rule: string; readonly story: string } | null;
  readonly events: readonly string[];
}

/** @param hasParts whether calls also run as parts on the other program's connection, and schemas change */
export async function runOverSchemas(seed: number, hasParts = false): Promise<RunOutcome> {
  const run = new Run(seed, hasParts);
  try {
    await run.play();
    return { broken: run.broken, events: run.events };
  } catch (error) {
    throw new Error(`A node could not go on with the seed ${seed}:\n${run.story.join("\n")}`, { cause: error });
  } finally {
    run.close();
  }
}

interface Site {
  readonly name: NodeId;
  readonly store: JudgedStore;
  readonly drawer: WorkDrawer;
}

class Run {
  broken: RunOutcome["broken"] = null;
  readonly events: string[] = [];
  readonly story: string[] = [];
  private readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), "nemcon-schemas-"));
  private readonly random: SeededRandom;
  private readonly world: World;
  private readonly sites: readonly Site[];
  private readonly items = new Map<string, readonly DrawnStatement[]>();
  /** By the first item of a submit's work at a participant. */
  private readonly keys = new Map<string, string>();
  private readonly outcomes = new Map<TransactionId, string>();
  private readonly hasParts: boolean;

  constructor(seed: number, hasParts: boolean) {
    this.hasParts = hasParts;
    const random = randomFor(seed);
    this.random = random;
    this.sites = ["P1", "P2"].map((name) => this.makeSite(name));
    const store = (node: NodeId) => this.sites.find(({ name }) => name === node)?.store ?? null;
    const probe: Probe = {
      answered: (id, answer) => {
        if (answer.outcome === "committed" || answer.outcome === "aborted") this.outcomes.set(id, answer.outcome);
      },
      alarm: (node, id, alarm, detail) => this.report("alarms", `${node} ${id}: ${alarm} ${detail}`),
      violated: (rule, what) => void (rule === "progress" && this.report(rule, what)),
      crashed: (node) => this.story.push(`${node} crashes`),
    };
    this.world = new World({ participants: 2, coordinators: 2, acceptors: 3, random, store }, [probe]);
    this.world.turnMs = () => random.next() * 4;
  }

  private makeSite(name: NodeId): Site {
    const schema = drawSchema(this.random);
    this.story.push(`${name}: ${schema.script.replaceAll(/VALUES \('k?0*1', 50.*/g, "VALUES …")}`);
    const store = new JudgedStore(path.join(this.folder, `${name}.db`), name, schema, {
      hasParts: this.hasParts,
      isUnlucky: () => this.random.chance(0.3),
      statementsOf: (item) => this.items.get(item) ?? [],
      keyOf: (item) => this.keys.get(item),
      report: (rule, what) => this.report(rule, what),
      note: (line) => this.story.push(line),
      count: (event) => this.events.push(event),
    });
    const drawer = new WorkDrawer(this.random, schema, (table) =>
      Number(store.outside.prepare(newestQuery(table)).pluck().get() ?? 1),
    );
    return { name, store, drawer };
  }

  async play(): Promise<void> {
    const { world, random } = this;
    const isBroken = (): boolean => this.broken !== null;
    const hasOutsideWriters = random.chance(0.6);
    world.startAll();
    await world.run(20);
    for (let burst = 0; burst < BURSTS && !isBroken(); burst += 1) {
      for (const { drawer } of this.sites) drawer.focus();
      const shares = {
        submits: random.pick(this.hasParts ? [0.5, 0.2] : [1, 1, 0.7, 0.2]),
        failures: random.pick([0, 1 / 3, 2 / 3]),
      };
      const protocols = random.chance(0.5) ? safeNames : [random.pick(safeNames)];
      for (let left = random.pick([3, 6, 9]); left > 0; left -= 1)
        this.begin(random.pick(protocols), random.chance(shares.submits), random.chance(shares.failures));
      if (random.chance(0.3)) this.injectFault();
      if (this.hasParts && random.chance(0.15))
        world.timeline.after(random.next() * 50, () => random.pick(this.sites).store.migrate());
      if (hasOutsideWriters) this.planOutsideWrites();
      await world.run(BETWEEN_BURSTS_MS, isBroken);
    }
    for (const host of world.all()) host.planned = null;
    world.startAll();
    const isOver = (): boolean => world.isQuiet && world.clients.unanswered().length === 0;
    await world.run(1_000, isBroken);
    if (!(await world.run(HEALING_MS, () => isBroken() || isOver()))) this.report("progress", "transactions are left");
    if (!isBroken()) this.judgeEnd();
  }

  private begin(protocol: ProtocolName, isSubmit: boolean, fails: boolean): void {
    const { random, world } = this;
    const sites = random.some(this.sites, random.pick([1, 2, 2]));
    const calls = sites.map(({ drawer }) => Array.from({ length: random.pick([1, 1, 2]) }, () => drawer.call()));
    if (fails) {
      const at = random.pick([...sites.keys()]);
      calls[at]!.push([sites[at]!.drawer.failure()]);
    }
    const itemsOf = (call: readonly DrawnStatement[]): string[] =>
      this.hasParts && !isSubmit && random.chance(0.7) ? [OPENS, this.itemOf(call, CLOSES)] : [this.itemOf(call)];
    const work = Object.fromEntries(sites.map(({ name }, at) => [name, calls[at]!.flatMap(itemsOf)]));
    if (isSubmit && random.chance(0.25)) {
      const key = `order ${Math.floor(this.items.size / 12)}`;
      for (const [first] of Object.values(work)) this.keys.set(first!, key);
    }
    const coordinator = random.pick(world.coordinators);
    const thinkMs = random.pick([0, 5, 30]);
    const manner = { thinkMs, isHasty: false, statementMs: 0, isImpatient: false, openMs: 0, isAgain: false };
    if (isSubmit) world.submit(work, 0, null, coordinator, protocol);
    else world.interact(work, 0, null, coordinator, protocol, manner);
  }

  private itemOf(statements: readonly DrawnStatement[], prefix = "call-"): string {
    const item = `${prefix}${this.items.size}`;
    this.items.set(item, statements);
    return item;
  }

  private injectFault(): void {
    const { random, world } = this;
    const { name, store } = random.pick(this.sites);
    const host = world.host(name);
    const tail = random.pick(["kept", "lost"] as const);
    const within = (ms: number, act: () => void) => world.timeline.after(random.next() * ms, act);
    const crash = (victim = host) =>
      within(30, () => {
        victim.crash(tail);
        within(100, () => victim.start());
      });
    random.pick([
      () => crash(),
      () => crash(random.pick(world.coordinators)),
      () => {
        host.planned = { when: random.pick(["before", "after"]), tail, skip: random.pick([0, 1, 2]) };
        world.timeline.after(BETWEEN_BURSTS_MS, () => host.start());
      },
      // The branches at the other participant stay prepared while the next burst arrives.
      () => host.pause(world.timeline.nowMs + BETWEEN_BURSTS_MS * 1.5),
      () => {
        store.isShort = true;
        within(30, () => (store.isShort = false));
      },
      () => within(20, () => (store.failsNextWrite = true)),
    ])();
  }

  private planOutsideWrites(): void {
    const { random, world } = this;
    const { store, drawer } = random.pick(this.sites);
    const write = (): void => {
      const insert = random.chance(0.7) ? drawer.foreignInsert() : null;
      store.writeOutside(insert ?? drawer.outsideWrite(), insert === null);
    };
    for (let left = 2; left > 0; left -= 1) world.timeline.after(random.next() * 50, write);
    if (!random.chance(0.4)) return;
    store.afterWork = () => {
      store.afterWork = () => undefined;
      write();
    };
  }

  private judgeEnd(): void {
    const stores = this.sites.map(({ store }) => store);
    const promised = stores.flatMap((store) => [...store.promised]);
    for (const id of new Set([...promised, ...this.outcomes.keys()])) {
      const counts = stores.filter((store) => store.promised.has(id)).map(({ commits }) => commits.get(id) ?? 0);
      const outcome = this.outcomes.get(id) ?? (counts.includes(1) ? "committed" : "aborted");
      this.events.push(outcome);
      if (outcome === "aborted" && counts.length > 0) this.events.push("aborted after a yes");
      if (counts.some((count) => count !== Number(outcome === "committed")))
        this.report("all or nothing", `${id} has ${outcome}, and was applied ${counts.join(" and ")} times`);
    }
    for (const { name, store } of this.sites) {
      store.replay.compare(store.outside);
      store.replay.checkIndexes(store.outside);
      const left = store.resource!.openBranches.map(({ transaction }) => transaction);
      if (left.length > 0) this.report("at rest", `${name} still has ${left.join(", ")}`);
    }
  }

  private report(rule: string, what: string): void {
    this.broken ??= { rule, story: [...this.story, `${rule}: ${what}`].join("\n") };
  }

  close(): void {
    for (const { store } of this.sites) {
      store.close();
      store.replay.plain.close();
    }
    fs.rmSync(this.folder, { recursive: true });
  }
}
