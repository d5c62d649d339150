/** Statements run in the participant's session, which has to be set up like the pool's. */

import { AsyncLocalStorage } from "node:async_hooks";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { isStronger, levelComment, type IsolationName } from "../../../../runtime/databases/sql/index.ts";
import { Gate } from "../../gate/gate.ts";
import { invalid } from "../../options.ts";
import type { Lender, PartRoute } from "../../core/ports.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import type { BranchLevel } from "./route.ts";
import { BranchSession, type BranchOptions, type BranchPool } from "./session.ts";

/** By name. `isolation` is the level of the session's transactions. */
export type SessionSettings = Readonly<Record<string, string | null>>;

/** Takes the custom settings that a statement reads. @throws if the pool has a value that the branch lacks */
export type SettingsCheck = (names: readonly string[]) => Promise<void>;

type Sampler = (connection: object, learned: readonly string[]) => Promise<PoolSample>;

/** What one of the pool's connections has shown. */
export interface PoolSample {
  readonly settings: SessionSettings;
  /** Reads the same settings at the participant, by a query that begins with the comment. */
  readAt(session: BranchSession, comment: string): Promise<SessionSettings>;
  /** Reads the same settings on another connection of the pool. */
  readOn?(connection: object): Promise<SessionSettings>;
  /** Gives the participant's session the pool's settings, as far as that is possible. @returns its settings then */
  adoptAt?(session: BranchSession, ours: SessionSettings, theirs: SessionSettings): Promise<SessionSettings>;
  routeOver(session: BranchSession, level: BranchLevel, checkSettings: SettingsCheck): Promise<PartRoute>;
}

/** The default of a participant's setting `connections`. */
const PARTICIPANT_CONNECTIONS = 16;

export class ComparedPool implements BranchPool {
  readonly options: BranchOptions;
  readonly gate: Gate;
  private readonly lender: Lender;
  private readonly sampleOf: Sampler;
  private sample: Promise<PoolSample> | null = null;
  /** The custom settings that statements have read. */
  private readonly learned = new Set<string>();
  /** The participant's latest answer in a shared session, if it has left nothing to read or to set. */
  private readonly usualAnswers = new WeakMap<PoolSample, string>();

  constructor(lender: Lender, options: BranchOptions, sampleOf: Sampler) {
    // The connections are the participant's, and all parts of a transaction share one.
    this.gate = new Gate(options, () => ({
      connections: Number.POSITIVE_INFINITY,
      places: Math.max(lender.size(), PARTICIPANT_CONNECTIONS) - 1,
    }));
    this.lender = lender;
    this.options = options;
    this.sampleOf = sampleOf;
  }

  async openRoute(scope: RouteScope): Promise<PartRoute> {
    return this.open(scope, await scope.ticketFor(this));
  }

  /** The participant is asked in each request, since it may have restarted, or the caller may have set something. */
  async open(scope: RouteScope, ticket: string | null): Promise<PartRoute> {
    const session = await BranchSession.open(scope, this.options, ticket);
    // The remedy for a refusal may be a change of the schema.
    scope.onFailure((failure) => NemconError.is(failure, "INVALID_REQUEST") && (this.sample = null));
    try {
      const sample = await (this.sample ??= this.takeSample());
      return await sample.routeOver(session, await this.agreeOnLevel(sample, session), (names) =>
        this.checkSettings(sample, names),
      );
    } catch (thrown) {
      // A default of the server may have changed since the sample.
      this.sample = null;
      await session.leave().catch(() => undefined);
      throw thrown;
    }
  }

  /** A hook of the pool may have set what no sample has asked for. The caller's next attempt then has that setting. */
  private async checkSettings(used: PoolSample, names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (name in used.settings) continue;
      if (!this.learned.has(name)) this.sample = null;
      this.learned.add(name);
      this.sample ??= this.takeSample();
      if (name in (await this.sample).settings)
        throw Object.assign(new Error(`The branch lacks the pool's setting ${name}. Try again.`), { code: "40001" });
    }
  }

  private takeSample(): Promise<PoolSample> {
    return this.borrowing((connection) => this.sampleOf(connection, [...this.learned]));
  }

  /** A pool's hooks may set values for each request, such as its tenant, so none is adopted from another request's sample. */
  private async currentSettings(
    session: BranchSession,
    sample: PoolSample,
    theirs: SessionSettings,
  ): Promise<SessionSettings> {
    const { isolation: _, ...sampled } = sample.settings;
    const mayVary = ([name, value]: [string, string | null]): boolean =>
      value !== theirs[name] || (session.isShared && name.includes("."));
    if (sample.readOn === undefined || !Object.entries(sampled).some(mayVary)) return sample.settings;
    return this.borrowing(sample.readOn.bind(sample));
  }

  private async borrowing<T>(read: (connection: object) => Promise<T>): Promise<T> {
    const connection = await this.lender.take();
    const sampling = read(connection);
    await sampling.then(
      () => this.lender.give(connection, false),
      () => this.lender.give(connection, true),
    );
    return sampling;
  }

  /** @throws NemconError INVALID_REQUEST */
  private async agreeOnLevel(sample: PoolSample, session: BranchSession): Promise<BranchLevel> {
    const { isolation: wanted = sample.settings["isolation"] as IsolationName } = this.options;
    const change = async (to: IsolationName): Promise<IsolationName> =>
      (await sample.readAt(session, this.commentFor("change", to)))["isolation"] as IsolationName;
    const answerId = session.isShared ? this.usualAnswers.get(sample) : undefined;
    if (answerId === undefined)
      return { isolation: await this.join(sample, session, wanted), poolIsolation: wanted, change };
    // The pool's hooks may need the request's context.
    const otherwise = AsyncLocalStorage.bind((ahead: BranchSession) => this.join(sample, ahead, wanted));
    session.expect({ answerId, otherwise });
    return { isolation: wanted, poolIsolation: wanted, change };
  }

  /** Gives the branch the pool's level and settings. @returns its level @throws NemconError INVALID_REQUEST */
  private async join(sample: PoolSample, session: BranchSession, wanted: IsolationName): Promise<IsolationName> {
    this.usualAnswers.delete(sample);
    const theirs = await sample.readAt(session, this.commentFor("join", wanted));
    const current = await this.currentSettings(session, sample, theirs);
    const { isolation: _, ...ours } = current;
    const adopted = (await sample.adoptAt?.(session, ours, theirs)) ?? theirs;
    this.compare(ours, adopted);
    const level = theirs["isolation"] as IsolationName;
    if (isStronger(wanted, level))
      throw invalid(
        `The service asks for ${wanted}, and its participant's isolation is ${level}. Raise the participant's setting isolation.`,
      );
    const isUsual = session.isShared && current === sample.settings && adopted === theirs && level === wanted;
    if (isUsual && session.answerId !== undefined) this.usualAnswers.set(sample, session.answerId);
    return level;
  }

  private commentFor(kind: "join" | "change", isolation: IsolationName): string {
    return levelComment({ kind, isolation, hasGuard: this.options.guard ?? true });
  }

  private compare(ours: SessionSettings, theirs: SessionSettings): void {
    const differences = Object.entries(ours)
      .filter(([name, value]) => (value ?? "") !== (theirs[name] ?? ""))
      // An application's own variable may hold a secret, and the caller gets this text.
      .map(([name, value]) => (/[.@]/.test(name) ? name : `${name} (${value} here, ${theirs[name]} there)`));
    const example = ours["collation"] === theirs["collation"] ? "" : `, as in ?collation=${ours["collation"]}`;
    if (differences.length > 0)
      throw invalid(
        `The pool and its participant differ in ${differences.join(", ")}. Put the pool's values into the participant's address${example} (docs/reference/joined-requests.md).`,
      );
  }
}
