/** A process among others that share their journals: it watches the store, follows logs, and claims and loses names. */

import { hash, randomUUID } from "node:crypto";
import { readPostgresAddress } from "../../databases/drivers/index.ts";
import type { Clock, Scheduler } from "../../engine/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import type { Log } from "../../base/telemetry/logs/index.ts";
import { openCache, type Cache } from "./cache.ts";
import { wishesOfCoordinator, wishFor, type Wish } from "./choice.ts";
import { FollowedJournals } from "./followed.ts";
import { Handover, type ReplicaReach } from "./handover.ts";
import { LogHolder, type HolderOptions, type Loss } from "./holder.ts";
import { Leases, type WatchedHead } from "./leases.ts";
import { isInDirectory, type LogPosition, type ReplicaStore } from "./log.ts";
import { LocalJournal, type JointMove } from "./moving-in.ts";
import { PostgresStore } from "./postgres.ts";
import { staleError } from "./stale.ts";
import { StoreWitness } from "./witness.ts";

/** A name that was claimed, with its journal. */
export interface Claimed {
  readonly name: string;
  readonly file: string;
  readonly holder: LogHolder;
}

export interface HeldNode {
  /** Its name in its journal. */
  readonly node: string;
  /** Its new incarnation is durable: others may hear of it. */
  serve(): void;
  close(): void;
}

/** What the simulator replaces (lab/takeovers/). */
export interface ReplicaPorts {
  readonly store: ReplicaStore;
  readonly clock: Pick<Clock, "nowMs">;
  readonly newHolderId: () => string;
  readonly copying?: Pick<HolderOptions, "copyBytes" | "slackBytes" | "slackRows">;
}

export interface ReplicaOptions {
  readonly url: string;
  /** Default: the PostgreSQL at `url`, the system's clock, and random ids. */
  readonly ports?: ReplicaPorts;
  /** Its view of a connection that replicas share. Default: it has a connection of its own. */
  readonly store?: ReplicaStore;
  readonly cluster: string;
  readonly role: "coordinator" | "participant";
  /** A participant's name; at a coordinator, that of a local journal. */
  readonly node: string;
  readonly directory: string;
  readonly zone: string;
  readonly leaseMs: number;
  readonly scheduler: Scheduler;
  readonly log: Log;
  readonly onFatal: (error: NemconError) => never;
  readonly address: () => string;
  readonly open: (claimed: Claimed) => Promise<HeldNode>;
  /** Why no new journal may be made for the node, as a sentence; null: one may. */
  readonly whyNotNew: () => Promise<string | null>;
  /** Whether it knows that it could not serve its node now. It then leaves a free name to others for a lease. Default: no. */
  readonly isHindered?: () => boolean;
  /** Default: a local journal moves in by itself. */
  readonly jointMove?: JointMove | undefined;
  readonly reach: ReplicaReach;
  /** Called after each look at the store. */
  readonly onLook: () => void;
}

interface Held {
  readonly holder: LogHolder;
  node: HeldNode | null;
}

/** The store is looked at so often in a lease. */
const LOOKS = 15;
/** How often the store's settings and address are checked, in milliseconds: a standby or a failover may come at any time. */
const CHECK_MS = 10_000;
/**
 * A coordinator can't find out without a name whether participants reach it again. After a handover it waits so many leases
 * before it takes a name back, and twice as long after each further one.
 */
const [FIRST_REST_LEASES, LONGEST_REST_LEASES] = [5, 100];

export class Replica {
  /** The names in the store, as of the last look. */
  heads: readonly WatchedHead[] = [];
  /** Why the store can't be used now; null: it can. */
  trouble: string | null = "it has not answered yet";
  /** Why the store gave no new session, which each claim needs; null: it gave one. */
  loginTrouble: string | null = null;
  /** Names that this process has taken from another holder. */
  takeovers = 0;
  /** Those of them that their holder had lost. A holder that stops releases its names, and an adopter hands them over. */
  failovers = 0;
  private readonly options: ReplicaOptions;
  private readonly ports: ReplicaPorts;
  private readonly store: ReplicaStore;
  private readonly leases: Leases;
  private readonly cache: Cache;
  private local: LocalJournal | null;
  private isLocalCompared = false;
  /** Its own name comes first. */
  private readonly held = new Map<string, Held>();
  private readonly witness: StoreWitness;
  private readonly followed: FollowedJournals;
  /** By name, the session in which the journal was last compared with the witness. */
  private readonly compared = new Map<string, number>();
  /** The session of the last look, and from when on names of other holders may be claimed in it. */
  private settling: { readonly session: number; readonly untilMs: number } | null = null;
  private readonly handover: Handover;
  /** Set from a handover until it reaches what it lacked then, or nobody else does. */
  private rest: { readonly leases: number; readonly untilMs: number; readonly lacked: readonly string[] } | null = null;
  /** By name: the holder that this process has given up last. It need not wait for that one's lease. */
  private readonly givenUp = new Map<string, string>();
  /** Names of coordinators whose journals it can't read. It serves the others. */
  private readonly unreadable = new Set<string>();
  /** The last append that got no answer. The store may answer reads all the same. */
  private failed: { readonly name: string; readonly sequence: number; readonly why: string } | null = null;
  private readonly told = new Set<string>();
  private checkedMs: number | null = null;
  private readonly stopping = new AbortController();
  private watching: Promise<void> = Promise.resolve();

  /** @throws NemconError if the address, the directory or a journal in it can't be used */
  constructor(options: ReplicaOptions) {
    const { url, cluster, role, node, directory, leaseMs, reach, log } = options;
    this.options = options;
    this.ports = options.ports ?? {
      store: options.store ?? PostgresStore.at(url, cluster),
      clock: { nowMs: () => performance.now() },
      newHolderId: randomUUID,
    };
    this.store = this.ports.store;
    this.leases = new Leases(leaseMs);
    this.local = LocalJournal.in(directory, { cluster, node, role });
    const cache = (this.cache = openCache(directory));
    const place = options.ports === undefined ? placeOf(url) : "";
    const group = hash("sha256", `${cluster} ${role === "participant" ? node : ""}`).slice(0, 12);
    const witness = (this.witness = new StoreWitness({ ...cache.place, group, place }));
    const { store, clock, newHolderId } = this.ports;
    this.followed = new FollowedJournals({ store, cache, witness, log, newHolderId });
    this.handover = new Handover({ store, reach, leaseMs, nowMs: () => clock.nowMs() });
  }

  /** The name under which it begins transactions; null: it has none. */
  get own(): string | null {
    return this.held.keys().next().value ?? null;
  }

  /** Whether it has read the whole log of a name that another replica holds. */
  get isFollowing(): boolean {
    return this.followed.names.length > 0;
  }

  /** What a coordinator could not reach when it handed its names over, while that may still be so. */
  get cutOffFrom(): readonly string[] {
    return this.rest?.lacked ?? [];
  }

  /** The journal in its directory. compared: the store has no other one of its node that is in use. */
  get localJournal(): "none" | "uncompared" | "compared" {
    if (this.local === null) return "none";
    return this.isLocalCompared ? "compared" : "uncompared";
  }

  /** The address of another process that serves this role, and does not say that it lacks a vital need; null: there is none. */
  get soundHolder(): string | null {
    const { role, reach } = this.options;
    const others = this.heads.filter((head) => head.role === role && head.free === null && !this.held.has(head.name));
    // A process pleads only under its own name, and may hold adopted names too.
    const hindered = others
      .filter(({ holder }) => this.handover.lackedBy(holder).some((need) => reach.isVital?.(need)))
      .map(({ address }) => address);
    return others.find(({ state, address }) => state === "active" && !hindered.includes(address))?.address ?? null;
  }

  /** Whether this is the secret of a name that it holds. */
  holds(holder: string): boolean {
    return this.held.values().some((each) => each.holder.id === holder);
  }

  /** Looks once before `start`, if it has a local journal to compare. @throws NemconError as `start` */
  async compareLocal(): Promise<void> {
    if (this.local !== null) await this.look();
  }

  /** Looks once, and then until `stop`. @throws NemconError if waiting does not mend what is wrong */
  async start(): Promise<void> {
    await this.look();
    this.watching = this.watch();
  }

  /** Claims no more names. */
  async stop(): Promise<void> {
    this.stopping.abort();
    this.store.close();
    for (const { holder, node } of this.held.values()) if (node === null) holder.close();
    await this.watching;
  }

  /** Closes its nodes, and hands their names on. */
  async close(): Promise<void> {
    await this.stop();
    await this.releaseAll();
    this.followed.keepOnly([]);
    this.local?.close();
    this.cache.close();
  }

  private async releaseAll(): Promise<void> {
    const all = [...this.held];
    this.held.clear();
    for (const [, { node }] of all) node?.close();
    await Promise.all(all.map(([, { holder }]) => holder.release()));
    this.noteConfirmed(all);
  }

  private noteConfirmed(held: Iterable<readonly [string, Held]>): void {
    for (const [name, { holder }] of held) {
      this.witness.note(name, holder.confirmed);
      this.compared.delete(name);
    }
    this.witness.save();
  }

  private async watch(): Promise<void> {
    const { leaseMs, onFatal } = this.options;
    while (await this.wait(leaseMs / LOOKS))
      await this.look().catch((thrown: unknown) => onFatal(NemconError.from(thrown)));
  }

  /** @returns false: the replica stops */
  private async wait(delayMs: number): Promise<boolean> {
    const { signal } = this.stopping;
    if (signal.aborted) return false;
    const over = Promise.withResolvers<boolean>();
    const timer = this.options.scheduler.after(delayMs, () => over.resolve(true));
    const stop = (): void => (timer.cancel(), over.resolve(false));
    signal.addEventListener("abort", stop);
    return over.promise.finally(() => signal.removeEventListener("abort", stop));
  }

  private async look(): Promise<void> {
    const { store, options } = this;
    try {
      this.noteConfirmed(this.held);
      await this.check();
      const heads = await store.heads(options.role === "participant" ? options.node : null);
      this.heads = this.leases
        .judge(heads, store.session, this.ports.clock.nowMs())
        .map((head) => (this.givenUp.get(head.name) === head.holder ? { ...head, free: "released" } : head));
      const { failed } = this;
      if ((heads.find(({ name }) => name === failed?.name)?.sequence ?? 0) > (failed?.sequence ?? 0))
        this.failed = null;
      for (const head of heads) if (isInDirectory(head)) this.unreadable.delete(head.name);
      this.noteTrouble(this.failed?.why ?? null);
      options.onLook();
      await this.compareWithWitness();
      const wishes = this.wishes();
      this.followed.keepOnly(wishes.map(({ name }) => name));
      for (const wish of wishes) await this.pursue(wish).catch((error: unknown) => this.setAside(wish.name, error));
      await this.handOver();
    } catch (error) {
      if (this.stopping.signal.aborted) return;
      // A password that has worked may be changed back, or a standby promoted.
      const mayMend = NemconError.is(error, "DATABASE_UNUSABLE") && this.checkedMs !== null;
      if (NemconError.is(error, "JOURNAL_RESTORED")) options.log.error({ alarm: "stale-store" }, error.message);
      if (NemconError.is(error) && !mayMend) throw error;
      const { message, code = "" } = error as NodeJS.ErrnoException;
      this.noteTrouble(message || code);
      options.onLook();
    }
  }

  /** @throws NemconError JOURNAL_RESTORED if the store has lost what it had confirmed, to this replica or another one */
  private async compareWithWitness(): Promise<void> {
    const { role, node, leaseMs } = this.options;
    const { heads, witness, settling } = this;
    const { session } = this.store;
    // A new session may be on a server that has lost rows. Their holder gets a lease to notice that.
    if (settling?.session !== session)
      this.settling = { session, untilMs: settling === null ? 0 : this.ports.clock.nowMs() + leaseMs };
    const wantsAny = role === "coordinator" && this.local === null;
    const stale = heads.filter(
      (head) => head.state === "stale" && (wantsAny ? head.role === role : head.name === node),
    );
    if (stale.length > 0 && this.held.size === 0)
      throw staleError(`These journals are marked as stale: ${stale.map(({ name }) => name).join(", ")}.`);
    for (const name of witness.names) {
      if (this.held.has(name) || this.unreadable.has(name) || this.compared.get(name) === session) continue;
      await this.followed.catchUp(name).catch((error: unknown) => this.setAside(name, error));
      this.compared.set(name, session);
    }
  }

  private async handOver(): Promise<void> {
    const { role, leaseMs, log, reach } = this.options;
    const { handover, rest, own } = this;
    const others = this.heads.filter((head) => head.role === role && !this.held.has(head.name));
    await handover.step(this.held.get(own ?? "")?.holder.id ?? null, others);
    const nowMs = this.ports.clock.nowMs();
    if (own !== null && rest !== null && (handover.isUnrivalled || (await reach.lacks(rest.lacked)).length === 0))
      this.rest = null;
    if (!handover.isDue) return;
    const { lacking: lacked } = handover;
    log.warn(
      { name: own, lacked },
      `This replica hands ${own} over to a replica that reaches more nodes. This replica can't reach: ${lacked.join(", ")}`,
    );
    const leases = rest === null ? FIRST_REST_LEASES : Math.min(2 * rest.leases, LONGEST_REST_LEASES);
    if (role === "coordinator") this.rest = { leases, untilMs: nowMs + leases * leaseMs, lacked };
    await this.releaseAll();
  }

  /** @throws the error, unless it is about the journal of one of several coordinators */
  private setAside(name: string, error: unknown): void {
    const isOfJournal = NemconError.is(error) && ["JOURNAL_DAMAGED", "JOURNAL_FORMAT"].includes(error.reason);
    if (!isOfJournal || this.options.role !== "coordinator" || this.local !== null) throw error;
    this.unreadable.add(name);
    this.options.log.error(
      { name, alarm: "unreadable-journal" },
      `This replica leaves ${name} alone: ${error.message}`,
    );
  }

  private async check(): Promise<void> {
    if (this.checkedMs === null) await this.store.setUp();
    else if (this.ports.clock.nowMs() - this.checkedMs < CHECK_MS) return;
    else this.followAddress("routine");
    this.checkedMs = this.ports.clock.nowMs();
    for (const warning of await this.store.warnings()) this.tellOnce(warning);
  }

  /** A connection that fails is only reported: the open ones may still work. */
  private followAddress(why: "routine" | "failure"): void {
    this.store.followAddress(why).then(
      () => (this.loginTrouble = null),
      ({ message, code = "" }: NodeJS.ErrnoException) => (this.loginTrouble = message || code),
    );
  }

  private noteTrouble(trouble: string | null): void {
    const { log } = this.options;
    if (trouble !== null && trouble !== this.trouble)
      log.error(`The journal's store is not available, and nothing is decided until it is: ${trouble}`);
    if (trouble === null && this.trouble !== null) log.info("The journal's store is available.");
    this.trouble = trouble;
  }

  private tellOnce(warning: string): void {
    if (!this.told.has(warning)) this.options.log.warn(warning);
    this.told.add(warning);
  }

  private wishes(): Wish[] {
    const { role, node } = this.options;
    if (role === "coordinator" && this.local === null)
      return wishesOfCoordinator(this.heads, [...this.held.keys()], this.unreadable);
    return this.held.size > 0 ? [] : [wishFor(node, this.heads)];
  }

  private async pursue({ name, act }: Wish): Promise<void> {
    const { role, log, jointMove } = this.options;
    const head = this.heads.find((each) => each.name === name);
    if (head !== undefined && head.role !== role)
      throw new NemconError(
        "CONFIG_INVALID",
        `In the journal's store ${name} is a ${head.role}. Give this ${role} another name.`,
      );
    const wasFollowing = this.followed.names.includes(name);
    const follower = await this.followed.catchUp(name);
    const isStored = follower.last.base > 0;
    if (act === "follow" && isStored && !wasFollowing) log.info({ name }, `This replica follows ${name}`);
    if (isStored && this.local?.compare(this.cache.fileOf(name), jointMove !== undefined) === "moved") this.noteMoved();
    this.isLocalCompared = true;
    if (this.local !== null && jointMove?.isDue() === false) return;
    if (!isStored && head?.state === "moving" && this.local === null)
      return this.tellOnce(
        `The journal of ${name} is in a directory. This replica waits until it has moved in. If nemcon serve --restore has not finished, stop all processes and run it again in its folder (docs/operate/recovery.md#a-restored-store).`,
      );
    if (act === "follow" || (act === "oust" && follower.last.holder !== head?.holder)) return;
    if (act === "take" && follower.last.sequence !== (head?.sequence ?? 0)) return;
    const whyNotNew = isStored || this.local !== null ? null : await this.options.whyNotNew();
    if (whyNotNew !== null) return this.tellOnce(whyNotNew);
    if (jointMove !== undefined && role === "coordinator")
      await this.local?.compareParticipants(this.store, this.cache);
    if (this.mayClaim(head, act)) await this.claim(name, follower.last, head);
  }

  private mayClaim(head: WatchedHead | undefined, act: Wish["act"]): boolean {
    const { settling, rest } = this;
    const nowMs = this.ports.clock.nowMs();
    if (settling?.session !== this.store.session || head?.state === "stale") return false;
    if (head !== undefined && this.givenUp.get(head.name) === head.holder) return true;
    if (nowMs < settling.untilMs) return false;
    if (head === undefined || act === "oust") return rest === null || nowMs >= rest.untilMs;
    const hasDeclined = head.state === "released" && this.handover.hasDeclined(head.holder);
    const isForAnother = rest !== null || hasDeclined || this.options.isHindered?.() === true;
    return !isForAnother || head.freeMs >= this.options.leaseMs;
  }

  private async claim(name: string, last: LogPosition, head: WatchedHead | undefined): Promise<void> {
    const { role, zone, scheduler, leaseMs, log, address, open } = this.options;
    const [id, file, { local }] = [this.ports.newHolderId(), this.cache.fileOf(name), this];
    const details = {
      role,
      node: head?.node ?? name,
      address: address(),
      zone,
      state: local === null ? "opening" : "moving",
    } as const;
    const holder = new LogHolder(
      { ...this.ports.copying, store: this.store.forHolder(id), name, holder: id, details, scheduler, leaseMs },
      local === null ? last : { ...last, base: 0 },
    );
    this.givenUp.set(name, id);
    holder.onLoss = (loss) => this.noteFailed(name, loss);
    if (!(await holder.claim())) return;
    this.failed = null;
    this.loginTrouble = null;
    if (this.stopping.signal.aborted) return void (await holder.release());
    this.givenUp.delete(name);
    const readAhead = this.followed.release(name);
    if (local === null) holder.readAhead = readAhead;
    const held: Held = { holder, node: null };
    this.held.set(name, held);
    const durable = Promise.withResolvers<boolean>();
    holder.onLoss = (loss) => (durable.resolve(false), this.lose(name, held, loss));
    let node: HeldNode | null = null;
    try {
      local?.copyTo(file);
      node = await open({ name, file, holder });
      holder.confirm();
      const { writtenCount } = holder;
      holder.onDurable(() => holder.durableCount >= writtenCount && durable.resolve(true));
      const stop = (): void => durable.resolve(false);
      // A stop while the node opened has closed the holder, and its signal does not fire again.
      if (this.stopping.signal.aborted) stop();
      this.stopping.signal.addEventListener("abort", stop);
      const isHeld = await durable.promise.finally(() => this.stopping.signal.removeEventListener("abort", stop));
      if (!isHeld || this.held.get(name) !== held) return node.close();
      if (local !== null) this.noteMoved();
    } catch (thrown) {
      node?.close();
      this.held.delete(name);
      holder.close();
      throw NemconError.from(thrown);
    }
    held.node = node;
    holder.noteStart();
    node.serve();
    const state = this.own === name ? "active" : "adopted";
    holder.describe({ node: node.node, state });
    if (head !== undefined) this.takeovers += 1;
    if (head !== undefined && head.free !== null && head.state !== "released") this.failovers += 1;
    const why = head === undefined ? "new" : (head.free ?? "adopted");
    log.info({ name, state, why }, `This replica holds ${name}`);
  }

  private noteFailed(name: string, { kind, detail: why }: Loss): void {
    if (kind !== "away") return;
    this.failed = { name, sequence: this.heads.find((head) => head.name === name)?.sequence ?? 0, why };
    this.noteTrouble(why);
    this.followAddress("failure");
  }

  private noteMoved(): void {
    this.local?.moved();
    this.local = null;
    this.options.log.info(`The journal in ${this.options.directory} has moved to the store.`);
  }

  private lose(name: string, held: Held, { kind, detail }: Loss): void {
    if (this.held.get(name) !== held) return;
    const wasOwn = this.own === name;
    this.held.delete(name);
    this.givenUp.set(name, held.holder.id);
    this.noteConfirmed([[name, held]]);
    // First, since the node tells its peers the trouble.
    this.noteFailed(name, { kind, detail });
    held.node?.close();
    const isHandedBack = kind === "fenced" && !wasOwn;
    const taken = isHandedBack ? "a new replica has it" : "another replica has it, or the store has lost rows";
    const why = kind === "away" ? `the store is not available: ${detail}` : taken;
    this.options.log[isHandedBack ? "info" : "warn"](
      { name, why: kind },
      `This replica no longer holds ${name}: ${why}`,
    );
    const [next] = this.held.values();
    if (wasOwn && next !== undefined && next.node !== null) next.holder.describe({ state: "active" });
    this.options.onLook();
  }
}

/** Without the login, which may be rotated. */
function placeOf(url: string): string {
  const { hosts, database } = readPostgresAddress(url);
  return `${hosts
    .map(({ host, port }) => `${host}:${port}`)
    .toSorted()
    .join()}/${database}`;
}
