/** A cluster whose servers can be stopped, suspended and cut off from the others, and whose messages can be slowed down. */

import type { LinkProxies } from "./link-proxies.ts";
import type { ServerAction, ServerView } from "../../runtime/api/http/index.ts";
import type { DevLayout } from "./layout.ts";
import type { Supervisor } from "./supervisor.ts";

export class BreakableCluster {
  readonly layout: DevLayout;
  private readonly supervisor: Supervisor;
  private readonly proxies: LinkProxies;
  private readonly cut = new Set<string>();
  private readonly names: readonly string[];
  private delay = 0;
  private late: { readonly to: string; readonly delayMs: number } | null = null;

  constructor(layout: DevLayout, supervisor: Supervisor, proxies: LinkProxies) {
    this.layout = layout;
    this.supervisor = supervisor;
    this.proxies = proxies;
    this.names = [...layout.coordinators, ...layout.participants, ...layout.acceptors].map(({ name }) => name);
  }

  servers(): ServerView[] {
    const { coordinators, participants, acceptors } = this.layout;
    const view =
      (role: ServerView["role"]) =>
      ({ name, address }: { readonly name: string; readonly address: string }): ServerView => ({
        name,
        role,
        address,
        state: this.supervisor.state(name),
        isCut: this.cut.has(name),
      });
    return [
      ...coordinators.map(view("coordinator")),
      ...participants.map(view("participant")),
      ...acceptors.map(view("acceptor")),
    ];
  }

  /** Whether the others can reach a server, and it answers. */
  isUsable(name: string): boolean {
    return this.supervisor.state(name) === "running" && !this.cut.has(name);
  }

  /** @throws NemconError USAGE if there is no such server */
  async act(name: string, action: ServerAction): Promise<void> {
    switch (action) {
      case "stop":
        return this.supervisor.hold(name);
      case "start":
        return this.start(name);
      case "pause":
        return this.supervisor.pause(name);
      case "resume":
        return this.supervisor.resume(name);
      case "cut":
        this.cut.add(name);
        return this.applyLinks();
      case "heal":
        this.cut.delete(name);
        return this.applyLinks();
      default:
        return action satisfies never;
    }
  }

  /** Brings every server back. */
  async repair(): Promise<void> {
    this.cut.clear();
    this.applyLinks();
    for (const name of this.names) this.supervisor.resume(name);
    await Promise.all(this.names.map((name) => this.start(name)));
  }

  private async start(name: string): Promise<void> {
    try {
      await this.supervisor.release(name);
    } catch (thrown) {
      // Somebody has killed it meanwhile.
      if (this.supervisor.state(name) !== "stopped") throw thrown;
    }
  }

  /** How long each message between servers takes, in milliseconds. */
  get delayMs(): number {
    return this.delay;
  }

  set delayMs(ms: number) {
    this.delay = ms;
    this.late = null;
    this.applyLinks();
  }

  /** Gives the messages to one server a delay of their own, until `delayMs` is set again. */
  delayTo(to: string, delayMs: number): void {
    this.late = { to, delayMs };
    this.applyLinks();
  }

  private applyLinks(): void {
    for (const to of this.names) {
      const delayMs = this.late?.to === to ? this.late.delayMs : this.delay;
      for (const from of this.names)
        if (from !== to) this.proxies.set(from, to, { isCut: this.cut.has(from) || this.cut.has(to), delayMs });
    }
  }
}
