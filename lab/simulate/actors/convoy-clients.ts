/**
 * Clients whose submits may travel in convoys (schedule/bursts.ts). They ask for their transactions, and abort some.
 * The other judges hear of each transaction that runs, a convoy or a member by itself, and of no answer to a member.
 */

import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import { packWork } from "../../../runtime/base/values/index.ts";
import { randomFor } from "../../random.ts";
import type { ConvoyRules } from "../checks/convoy-rules.ts";
import type { KeyedRequest } from "../schedule/scheduled.ts";
import { hashOf } from "../world/digest.ts";
import type { CoordinatorHost } from "../world/hosts.ts";
import type { Probe } from "../world/probe.ts";
import { asStatement, isPacked, unpacked } from "../world/work.ts";
import type { World } from "../world/world.ts";

/** Most questions come while a convoy is under way, and some after a restart. In milliseconds. */
const LATEST_QUESTION_MS = 3_000;

export class ConvoyClients implements Probe {
  private readonly world: World;
  private readonly rules: ConvoyRules;
  private readonly ids = new Map<TransactionId, KeyedRequest>();

  constructor(world: World, rules: ConvoyRules) {
    this.world = world;
    this.rules = rules;
    world.probes.push(this);
  }

  restored(node: NodeId): void {
    const { coordinators, participants, probes, planted } = this.world;
    const at = coordinators.find(({ name }) => name === node);
    if (at === undefined) return;
    const { runner, resources } = at.coordinator;
    for (const { name } of participants) resources.report(name, true);
    const start = runner.startInEngine.bind(runner);
    runner.startInEngine = (request, told, hooks) => {
      const { transaction: id, protocol, timeoutMs, branches } = request;
      const work = new Map(
        branches.flatMap(({ participant, work: bytes }) =>
          bytes !== null && isPacked(bytes) ? [[participant, unpacked(bytes).work.split("; ")] as const] : [],
        ),
      );
      const plan = { id, protocol, timeoutMs, work, mode: "at once", since: 0, isSubmitted: true, key: null } as const;
      if (work.size > 0)
        for (const probe of probes) probe.begun?.({ ...plan, acceptors: at.acceptorsOf(id, protocol) });
      start(request, told, hooks);
    };
    planted.changeCoordinator?.(at.coordinator);
  }

  send(at: CoordinatorHost, request: KeyedRequest): void {
    const { world, rules } = this;
    const { key, protocol, timeoutMs, work } = request;
    const branches = Object.entries(work).map(([participant, items]) => ({
      participant,
      work: () => packWork(items.map(asStatement)),
    }));
    const own = request.id === null || !at.isAlive ? null : world.clients.takeId(at, protocol);
    const call = { id: own, protocol, timeoutMs, patienceMs: Number.POSITIVE_INFINITY, branches };
    const sentMs = world.timeline.nowMs;
    world.request(
      at,
      () => `submit of ${JSON.stringify(work)} at ${at.name}`,
      (answer, id = "") => rules.answered(request, sentMs, answer, id),
      (tell) => {
        const { submits, keyed } = at.coordinator;
        const id =
          key === ""
            ? submits.submit(call, tell)
            : keyed.submit({ ...call, key: { caller: "", key } }, tell).transaction;
        if (!this.ids.has(id)) this.follow(id, request);
      },
    );
  }

  /** Everything has ended. */
  askForAll(): void {
    for (const [id, request] of this.ids) this.ask(id, request, "ask");
  }

  private follow(id: TransactionId, request: KeyedRequest): void {
    const random = randomFor(hashOf(JSON.stringify(request)));
    this.ids.set(id, request);
    for (let left = random.pick([0, 0, 1, 2]); left > 0; left -= 1) {
      const what = random.chance(0.1) ? "abort" : "ask";
      this.world.timeline.after(random.next() ** 6 * LATEST_QUESTION_MS, () => this.ask(id, request, what, left === 2));
    }
  }

  /** At the transaction's own coordinator, or at another one that has its acceptors. */
  private ask(id: TransactionId, request: KeyedRequest, what: "ask" | "abort", mayBeOther = false): void {
    const { world, rules } = this;
    const own = world.coordinatorOf(id);
    const isOther = (each: CoordinatorHost): boolean =>
      each !== own && each.isAlive && each.coordinator.groups.of(id) !== null;
    const other = mayBeOther || !own.isAlive ? world.coordinators.find(isOther) : undefined;
    const at = other ?? (own.isAlive ? own : undefined);
    at?.inTime(() => {
      if (!at.isAlive || !at.engine.mayTell(id)) return;
      const { engine, interactive, protocolSelector } = at.coordinator;
      const tell = (answer: Answer): void => rules.told(request, id, answer);
      world.request(
        at,
        () => `${what} for ${id} at ${at.name}`,
        tell,
        (told) =>
          what === "abort" ? interactive.abort(id, told) : engine.ask(id, protocolSelector.forLookup(id), told),
      );
    });
  }
}
