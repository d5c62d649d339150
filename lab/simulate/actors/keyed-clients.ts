/**
 * Clients that send requests with an idempotency key, and what their coordinators do for them: a coordinator tries a
 * request again as a new transaction, and reads what an earlier one has left under the key. Judges hear of all that.
 */

import type { Coordinator } from "../../../coordinator/coordinator.ts";
import type { Answer, NodeId, ProtocolName, TransactionId } from "../../../protocols/index.ts";
import { capabilitiesOf } from "../capabilities.ts";
import type { CoordinatorHost } from "../world/hosts.ts";
import type { KeyedRequest } from "../schedule/scheduled.ts";
import { packedWork, unpacked } from "../world/work.ts";
import type { SentRequest } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";
import { KeyedFunctions } from "./keyed-functions.ts";

type Submits = Coordinator["submits"];
type SubmitCall = Parameters<Submits["submit"]>[0];

type Sent = Omit<KeyedRequest, "atMs" | "coordinator">;

/** Callers wait without a time limit. */
const patienceMs = Number.POSITIVE_INFINITY;

export class KeyedClients implements Probe {
  private readonly world: World;
  private readonly functions: KeyedFunctions;
  /** By coordinator and request: the id that a client has chosen for its request. */
  private readonly chosen = new Map<string, TransactionId>();
  private readonly known = new Set<TransactionId>();

  constructor(world: World) {
    this.world = world;
    this.functions = new KeyedFunctions(world);
    world.probes.push(this);
  }

  restored(node: NodeId): void {
    const at = this.world.coordinators.find(({ name }) => name === node);
    if (at === undefined) return;
    this.watch(at, at.coordinator.submits);
    this.functions.watch(at);
  }

  /** Sends a request. @returns false if the coordinator refused it */
  send(at: CoordinatorHost, sent: Sent): boolean {
    const { world } = this;
    const { key, protocol, timeoutMs, id: own, keyAt } = sent;
    // As `withKeyHome` does: a home that has no work gets a branch without operations.
    const work = keyAt === undefined ? sent.work : { [keyAt]: [], ...sent.work };
    if (sent.isFunction === true) {
      void this.functions.run(at, { ...sent, work });
      return true;
    }
    const id = own === null || !at.isAlive ? null : this.idFor(at, sent, own);
    const all = Object.entries(work).map(([participant, items]) => ({
      participant,
      work: () => packedWork(items.join("; ")),
    }));
    const branches = world.planted.keyedBranches?.(all, (node) => world.seemsUp(at.name, node)) ?? all;
    const request: SentRequest = { key, work, at: at.name, sentMs: world.timeline.nowMs };
    let isTaken = false;
    world.request(
      at,
      () => `request with the key ${key} at ${at.name}`,
      (answer, transaction = "") => {
        for (const probe of world.probes) probe.answeredKeyed?.(request, answer, transaction);
      },
      (tell) => {
        const call = { id, protocol, timeoutMs, patienceMs, branches, key: { caller: "", key } };
        at.coordinator.keyed.submit(call, tell);
        isTaken = true;
      },
    );
    return isTaken;
  }

  /** Lets judges hear of the transactions that a coordinator begins for requests with a key. */
  private watch(at: CoordinatorHost, submits: Submits): void {
    const submit = submits.submit.bind(submits);
    submits.submit = (call, told) => {
      const works = call.branches.map(({ participant, work }) => [participant, unpacked(work())] as const);
      const heading = works[0]?.[1].heading;
      if (heading?.kind !== "key") return submit(call, told);
      let early: Answer | null = null;
      let isBegun = false;
      const tell = (answer: Answer, id: TransactionId): void => {
        this.world.answered(id, answer, call.id === null ? "begin" : "retry");
        told(answer, id);
      };
      const id = submit(call, (answer, of) => {
        if (isBegun) tell(answer, of);
        else early = answer;
      });
      isBegun = true;
      const work = new Map(works.map(([node, { work }]) => [node, work.split("; ").filter((item) => item !== "")]));
      this.tellBegun(at, id, call, work, heading.key);
      if (early !== null) tell(early, id);
      return id;
    };
  }

  private tellBegun(
    at: CoordinatorHost,
    id: TransactionId,
    { protocol: name, timeoutMs }: SubmitCall,
    work: ReadonlyMap<NodeId, readonly string[]>,
    key: string,
  ): void {
    if (this.known.has(id)) return;
    this.known.add(id);
    const protocol = name as ProtocolName;
    const acceptors = at.acceptorsOf(id, protocol);
    const mode = capabilitiesOf(protocol).oneShot ? "at once" : "item by item";
    const plan = { id, protocol, acceptors, mode, timeoutMs, since: 0, isSubmitted: true, work, key } as const;
    for (const probe of this.world.probes) probe.begun?.(plan);
  }

  private idFor(at: CoordinatorHost, { key, protocol, work }: Sent, own: "own" | "again"): TransactionId {
    const name = `${at.name} ${key} ${JSON.stringify(work)}`;
    const before = this.chosen.get(name);
    if (own === "again" && before !== undefined) return before;
    const id = this.world.clients.takeId(at, protocol);
    this.chosen.set(name, id);
    return id;
  }
}
