/**
 * A participant's database server, as far as the shipped `Ownership` uses one: sessions, their locks, and the table of
 * nodes. Its branches hold no data, only how they have ended.
 */

import { assert, type Decision, type TransactionId } from "../../protocols/index.ts";
import type { JudgedNode } from "./judges.ts";
import { SimulatedChannel, type SimulatedProcess } from "./process.ts";
import type { TakeoverScene } from "./scene.ts";

export interface SimulatedSession {
  readonly id: number;
  readonly node: JudgedNode;
  readonly channel: SimulatedChannel;
  readonly locks: Set<string>;
  /** The first word of its last statement. */
  lastVerb: string;
}

export class SimulatedServer {
  readonly prepared = new Set<TransactionId>();
  readonly committed = new Set<TransactionId>();
  /** The column `generation` of the table of nodes, by owner. */
  private readonly nodes = new Map<string, number>();
  private readonly scene: TakeoverScene;
  private all: SimulatedSession[] = [];
  private lastId = 0;

  constructor(scene: TakeoverScene) {
    this.scene = scene;
  }

  connect(process: SimulatedProcess, node: JudgedNode): SimulatedSession {
    this.lastId += 1;
    const channel = new SimulatedChannel(process, "database");
    const session = { id: this.lastId, node, channel, locks: new Set<string>(), lastVerb: "" };
    this.all = [...this.live, session];
    return session;
  }

  /** @returns the values of the result's only column */
  run(session: SimulatedSession, text: string): readonly (string | number)[] {
    const [verb = "", argument = ""] = text.split(" ");
    const values = ["SELECT", "INSERT", "UPDATE"].includes(verb)
      ? this.runSql(session, text)
      : this.runOwn(session, verb, argument);
    session.lastVerb = verb;
    return values;
  }

  protected get live(): SimulatedSession[] {
    return this.all.filter(({ channel }) => channel.hasSession);
  }

  protected generationOf(owner: string, _reader: SimulatedSession): number | undefined {
    return this.nodes.get(owner);
  }

  protected sessionsSeenBy(session: SimulatedSession): SimulatedSession[] {
    // `Ownership` sleeps in real time while it waits for sessions to end, and goes on even if they stay. So it is shown
    // none then. The list that it relies on is the next one, with its lock.
    const isWaiting = session.locks.size === 0 && ["SESSIONS", "TERMINATE"].includes(session.lastVerb);
    return isWaiting ? [session] : this.live;
  }

  /** The statements that `Ownership` writes itself. */
  private runSql(session: SimulatedSession, text: string): number[] {
    if (text === "SELECT 1") return [1];
    // No participant has had another journal.
    if (text.startsWith("SELECT 1 FROM")) return [];
    const [, owner = ""] = /'([^']+)'/.exec(text) ?? [];
    const generation = this.nodes.get(owner);
    if (text.startsWith("SELECT generation FROM")) {
      const seen = this.generationOf(owner, session);
      if (owner.startsWith("held") && (seen ?? 0) > session.node.incarnation) this.scene.count("session refused");
      return seen === undefined ? [] : [seen];
    }
    const [, inserted] = /^INSERT INTO nodes VALUES \(.*, (\d+)\)$/.exec(text) ?? [];
    const [, raised] = /^UPDATE nodes SET generation = (\d+) WHERE .* AND generation < \1$/.exec(text) ?? [];
    assert((inserted ?? raised) !== undefined, `the simulated server knows the statement ${text}`);
    if (inserted !== undefined) this.nodes.set(owner, generation ?? Number(inserted));
    else if (generation !== undefined) this.nodes.set(owner, Math.max(generation, Number(raised)));
    return [];
  }

  /** The statements of database.ts, which stand for those of a dialect. */
  private runOwn(session: SimulatedSession, verb: string, argument: string): (string | number)[] {
    const isLocked = (): boolean => this.live.some((other) => other !== session && other.locks.has(argument));
    switch (verb) {
      case "ID":
        return [session.id];
      case "SESSIONS":
        return this.sessionsSeenBy(session).map(({ id }) => id);
      case "TERMINATE":
        this.live.find(({ id }) => id === Number(argument))?.channel.end();
        return [];
      case "LOCK":
        if (isLocked()) return [0];
        session.locks.add(argument);
        return [1];
      case "LOCKED":
        return [Number(isLocked())];
      case "PREPARED":
        this.scene.judges.served(session.node, null);
        return [...this.prepared];
      case "PREPARE":
        if (this.prepared.has(argument) || this.committed.has(argument)) return [0];
        this.scene.judges.served(session.node, `prepares ${argument}`);
        this.prepared.add(argument);
        return [1];
      default:
        assert(verb === "commit" || verb === "abort", `the simulated server knows the statement ${verb}`);
        return [Number(this.finish(session, argument, verb))];
    }
  }

  /** @returns whether the branch has committed */
  private finish({ node }: SimulatedSession, id: TransactionId, decision: Decision): boolean {
    if (this.prepared.delete(id)) {
      this.scene.judges.served(node, `${decision}s ${id}`);
      if (decision === "commit") this.committed.add(id);
    }
    return this.committed.has(id);
  }
}
