/** Runs the steps of a golden scenario (test/golden/traces/README.md). */

import { bytes } from "../../lab/simulate/world/work.ts";
import { Trace } from "../../lab/simulate/world/trace.ts";
import { World } from "../../lab/simulate/world/world.ts";
import type { OperatorAct, ProtocolName, TransactionId } from "../../protocols/index.ts";

/** The words and `name=value` options of one line. */
class Step {
  readonly words: string[] = [];
  /** The options that nobody has read yet. */
  readonly options = new Map<string, string>();

  constructor(line: string) {
    for (const [whole, name, quoted, plain] of line.matchAll(/(\w+)=(?:"([^"]*)"|(\S+))|\S+/g))
      if (name === undefined) this.words.push(whole);
      else this.options.set(name, quoted ?? plain ?? "");
  }

  take(name: string): string | undefined {
    const value = this.options.get(name);
    this.options.delete(name);
    return value;
  }

  list(name: string): string[] | undefined {
    return this.take(name)?.split(/, ?/);
  }

  work(): Record<string, string[]> {
    const names = [...this.options.keys()].filter((name) => /^P\d+$/.test(name));
    return Object.fromEntries(names.map((name) => [name, this.list(name) ?? []]));
  }
}

class Scenario {
  readonly trace = new Trace();
  readonly world: World;
  private readonly ids: (TransactionId | null)[] = [];
  private readonly healthy: World["network"]["rule"];

  constructor(step: Step) {
    const sizes = ["participants", "acceptors", "coordinators"].filter((name) => step.options.has(name));
    const options = Object.fromEntries(sizes.map((name) => [name, Number(step.take(name))]));
    this.world = new World({ ...options, protocol: (step.take("protocol") ?? "2pc") as ProtocolName }, [this.trace]);
    this.trace.nowMs = () => this.world.timeline.nowMs;
    this.healthy = this.world.network.rule;
    this.world.startAll();
  }

  private id(name = ""): TransactionId {
    const id = this.ids[Number(name.slice(1)) - 1];
    if (id === undefined || id === null) throw new Error(`${name} is no transaction that has begun`);
    return id;
  }

  private deliver(step: Step, afterMs: number[]): void {
    const [from, to, kind, except] = ["from", "to", "kind", "except"].map((name) => step.list(name));
    const { rule } = this.world.network;
    this.world.network.rule = (sending) => {
      const sent = sending.envelope?.body.kind ?? "";
      const isBetween = (from?.includes(sending.from) ?? true) && (to?.includes(sending.to) ?? true);
      return isBetween && (kind?.includes(sent) ?? true) && except?.includes(sent) !== true ? afterMs : rule(sending);
    };
  }

  async run(step: Step): Promise<unknown> {
    const { world, ids } = this;
    const { interactive } = world.coordinator.isAlive ? world.coordinator.coordinator : {};
    const [verb = "", ...words] = step.words;
    const [first = "", second = "", third = ""] = words;
    const timeoutMs = (): number => Number(step.take("timeoutMs") ?? 0);
    switch (verb) {
      case "cluster":
        return world.run(20);
      case "run":
        return world.run(Number(first));
      case "submit":
        return ids.push(world.submit(step.work(), timeoutMs()));
      case "interact":
        return ids.push(world.interact(step.work(), timeoutMs(), step.take("initiator") ?? null));
      case "begin":
        return ids.push(interactive?.begin("", { initiator: step.take("initiator") ?? "" }).id ?? null);
      case "execute":
        for (const [at, items] of Object.entries(step.work())) {
          world.timeline.promises += 1;
          const executed = interactive?.execute(this.id(first), at, bytes(items.join()), 0, second === "last");
          void executed?.finally(() => (world.timeline.promises -= 1));
        }
        return null;
      case "retry":
        return world.retry(this.id(first), step.work());
      case "ask":
        return world.ask(this.id(first));
      case "operate": {
        const [id, host, reason] = [this.id(first), world.host(second), step.take("reason") ?? ""];
        world.note(`a person at ${second}: ${third} ${id}${reason === "" ? "" : `, since ${reason}`}`);
        return host.guard(() => host.engine.operate(id, world.options.protocol, third as OperatorAct, reason, null));
      }
      case "crash":
        return words.map((name) => world.host(name).crash("lost"));
      case "start":
        return words.map((name) => world.host(name).start());
      case "crash-at-write":
        if (second !== "before" && second !== "after") throw new Error("it needs before or after");
        world.host(first).planned = { when: second, tail: "lost", skip: Number(step.take("skip") ?? 0) };
        return null;
      case "lose":
        return this.deliver(step, []);
      case "deliver":
        return this.deliver(step, step.list("afterMs")?.map(Number) ?? []);
      case "heal":
        return (world.network.rule = this.healthy);
      case "cut":
        return world.cut(first, second, true);
      default:
        throw new Error(`${verb} is no step`);
    }
  }
}

export async function traceOf(steps: string): Promise<string> {
  let scenario: Scenario | undefined;
  for (const [at, line] of steps.split("\n").entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    try {
      const step = new Step(line);
      if ((step.words[0] === "cluster") !== (scenario === undefined)) throw new Error("cluster comes first, and once");
      scenario ??= new Scenario(step);
      await scenario.run(step);
      for (const name of step.options.keys()) throw new Error(`${name}= is not an option of this step`);
    } catch (cause) {
      throw new Error(`line ${at + 1}: ${(cause as Error).message}`, { cause });
    }
  }
  if (scenario?.world.isQuiet !== true) throw new Error("a transaction is not over at the end: run for longer");
  return scenario.trace.text;
}
