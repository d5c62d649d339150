/**
 * Services that join a transaction with a ticket, and the caller's side of each call. A service joins in its database
 * and prepares there, or it joins at the coordinator and sends its statements through nemcon. Its faults:
 *
 * - late: it stalls half way, and goes on later, often after the abort.
 * - dies: it ends half way.
 * - repeated: a proxy sends the request once more, at any time up to long after the commit.
 *
 * A sound service may also answer while its PREPARE is under way, where its participant waits for that (protocols §A.23).
 *
 * A caller that notices the first two reports the call as failed. One that does not, as after an answer that was sent too
 * early, asks for the commit.
 */

import assert from "node:assert/strict";
import type { Coordinator } from "../../../coordinator/coordinator.ts";
import type { NodeId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import {
  hashOfTicket,
  packWork,
  ticketOperation,
  ticketsIn,
  type BranchOperation,
} from "../../../runtime/base/values/index.ts";
import { asStatement, statementsOf, type Invitation } from "../world/work.ts";
import type { ParticipantHost } from "../world/hosts.ts";
import type { SimulatedSurroundings } from "../setting.ts";
import type { Dialogue, SendRequest } from "./dialogue.ts";

/** What services use of the simulated cluster. */
interface ServicesWorld extends Pick<SimulatedSurroundings, "options" | "timeline" | "random" | "probes"> {
  participant(name: NodeId): ParticipantHost;
}

interface Call {
  readonly dialogue: Dialogue;
  readonly participant: NodeId;
  readonly invitation: Invitation;
  readonly ticket: string;
}

type Sender = Parameters<Coordinator["interactiveCalls"]["execute"]>[0];

/** Called between a handler's two statements. @returns whether it goes on */
type HalfWay = () => Promise<boolean>;

/** The longest time that a request or a statement of a service takes, in milliseconds. */
const LATENCY_MS = 4;
/** The longest time between the listing of a part and the release of its fence, in milliseconds. */
const HANDOVER_MS = 200;
const LOCK_RETRY_MS = 10;
/** The share of sound calls that are answered early, and the longest time that their PREPARE takes, in milliseconds. */
const [EARLY_SHARE, CLOSING_MS] = [0.4, 30];
const DONE = { kind: "done", result: new Uint8Array(0) } as const;
const [CALLER, SERVICE] = [senderNamed(""), senderNamed("service")];
const goOn: HalfWay = () => Promise.resolve(true);

export class Services {
  private readonly world: ServicesWorld;
  /** How many handlers and requests wait for their time. */
  private paused = 0;
  /** The unused tickets that came with each transaction's begin, by participant. */
  private readonly brought = new WeakMap<Dialogue, Map<NodeId | undefined, string[]>>();
  /** The ticket of each transaction's latest early answer. */
  private readonly early = new WeakMap<Dialogue, string>();

  constructor(world: ServicesWorld) {
    this.world = world;
  }

  get isIdle(): boolean {
    return this.paused === 0;
  }

  /** Asks for several tickets at once, and for one more, which it returns. @returns whether the caller goes on */
  async bring(dialogue: Dialogue, participants: readonly NodeId[]): Promise<boolean> {
    const [first = ""] = participants;
    const given = await dialogue.request(first, "its tickets", (at) =>
      at.interactive.tickets.giveAll(openOf(at, dialogue), [first, ...participants], dialogue.manner.statementMs),
    );
    if (given === null) return false;
    const [unused = "", ...others] = ticketsIn(given);
    this.brought.set(
      dialogue,
      Map.groupBy(others, (_, at) => participants[at]),
    );
    const returned = await dialogue.request(first, "an unused ticket", async ({ interactiveCalls: { parties } }) => {
      return (await parties.leave(CALLER, { ticket: unused, failed: "", unused: true })) ?? DONE;
    });
    return returned !== null;
  }

  /** Takes a ticket, or asks for one, and calls a service with it. @returns whether the caller goes on */
  async invite(dialogue: Dialogue, participant: NodeId, invitation: Invitation): Promise<boolean> {
    const ask = (what: string, send: SendRequest) => dialogue.request(participant, what, send);
    let ticket = this.brought.get(dialogue)?.get(participant)?.shift();
    if (ticket === undefined) {
      const request = ticketOperation("", this.early.get(dialogue));
      const given = await ask("a ticket", executing(CALLER, dialogue, participant, request));
      if (given === null) return false;
      [ticket = ""] = ticketsIn(given);
    }
    if (await this.call({ dialogue, participant, invitation, ticket })) return true;
    this.excuse(dialogue);
    await ask("a failed call", executing(CALLER, dialogue, participant, ticketOperation("it failed.")));
    return false;
  }

  /** @returns whether the caller takes the call for a success */
  private call(call: Call): Promise<boolean> {
    const { fault, delayMs, isNoticed } = call.invitation;
    if (fault !== "none") this.excuse(call.dialogue);
    if (fault === "repeated") void this.pause(delayMs).then(() => this.handle(call, goOn));
    if (fault === "none" || fault === "repeated") return this.handle(call, goOn);
    return new Promise((answer) => {
      const halfWay: HalfWay = async () => {
        answer(!isNoticed);
        // The database keeps the locks of a dead service until it notices that the connection has ended.
        await this.pause(delayMs);
        return fault === "late";
      };
      void this.handle(call, halfWay).then(answer);
    });
  }

  /** @returns whether the handler has done its part */
  private async handle(call: Call, halfWay: HalfWay): Promise<boolean> {
    await this.travel();
    const isInDatabase = call.invitation.joinsAt === "database";
    const isDone = await (isInDatabase ? this.joinInDatabase(call, halfWay) : this.joinAtCoordinator(call, halfWay));
    await this.travel();
    return isDone;
  }

  private async joinInDatabase(call: Call, halfWay: HalfWay): Promise<boolean> {
    const { participant, invitation, ticket } = call;
    const tickets = this.world.participant(participant).database?.tickets;
    const id = tickets?.join(hashOfTicket(ticket)) ?? null;
    if (tickets === undefined || id === null) return false;
    const run = async (statement: string): Promise<boolean> => {
      await this.travel();
      for (let waitedMs = 0; ; waitedMs += LOCK_RETRY_MS) {
        const result = tickets.work(id, statement, waitedMs < this.world.options.lockWaitMs);
        if (result !== "waits") return result === "done";
        await this.pause(LOCK_RETRY_MS);
      }
    };
    const prepare = async (): Promise<boolean> => {
      if (!tickets.prepare(id)) return false;
      if (this.world.options.withHandover?.includes(participant) === true)
        await this.pause(this.world.random.next() ** 2 * HANDOVER_MS);
      tickets.handOver(id);
      return true;
    };
    const [first, second] = statementsOf(invitation);
    const hasWorked = (await run(first)) && (await halfWay()) && (await run(second));
    await this.travel();
    if (!hasWorked) tickets.rollBack(id);
    if (!hasWorked || !this.answersEarly(call)) return hasWorked && prepare();
    void this.pause(this.world.random.next() * CLOSING_MS).then(
      async () => (await prepare()) || this.excuse(call.dialogue),
    );
    return true;
  }

  /** If so, the caller's next tickets and its commit wait for the part. */
  private answersEarly({ dialogue, participant, invitation, ticket }: Call): boolean {
    if (invitation.fault !== "none" || this.world.random.next() >= EARLY_SHARE) return false;
    const { coordinator } = dialogue.at;
    const session = coordinator.openTransactions.get(dialogue.id);
    const { tickets } = coordinator.interactive;
    // The last work begins its commit without a request, which could say that a part is closing.
    if (session?.initiator !== null || !tickets.awaitingClosing(session).has(participant)) return false;
    tickets.noteClosing(session);
    this.early.set(dialogue, ticket);
    return true;
  }

  private async joinAtCoordinator(call: Call, halfWay: HalfWay): Promise<boolean> {
    const { dialogue, participant, invitation, ticket } = call;
    const ask = async (what: string, send: SendRequest): Promise<boolean> =>
      (await dialogue.request(participant, what, send)) !== null;
    const run = (statement: string): Promise<boolean> =>
      ask(statement, executing(SERVICE, dialogue, participant, asStatement(statement), ticket));
    const leave = (failed: string): Promise<boolean> =>
      ask("a leave", async (at) => (await at.interactiveCalls.parties.leave(SERVICE, { ticket, failed })) ?? DONE);
    const hasJoined = await ask("a join", (at) => {
      at.interactiveCalls.parties.join(SERVICE, ticket);
      return Promise.resolve(DONE);
    });
    if (!hasJoined) return false;
    this.world.participant(participant).database?.lockWaits.enlist(dialogue.id);
    const [first, second] = statementsOf(invitation);
    if (await run(first)) {
      if (!(await halfWay())) return false;
      if (await run(second)) return leave("");
    }
    await leave("it failed.");
    return false;
  }

  /** Tells the judges that the transaction may abort. */
  private excuse({ id }: Dialogue): void {
    for (const probe of this.world.probes) probe.refused?.(id);
  }

  private travel(): Promise<void> {
    return this.pause(this.world.random.next() * LATENCY_MS);
  }

  private pause(forMs: number): Promise<void> {
    this.paused += 1;
    return new Promise((resolve) => {
      this.world.timeline.after(forMs, () => {
        this.paused -= 1;
        resolve();
      });
    });
  }
}

/** A caller that waits without a time limit. */
export function senderNamed(identity: string): Sender {
  return { identity, askedBy: null, nodes: [], leftMs: Number.POSITIVE_INFINITY };
}

function executing(
  sender: Sender,
  { id: transaction, manner }: Dialogue,
  participant: NodeId,
  operation: BranchOperation,
  ticket = "",
): SendRequest {
  const call = {
    transaction,
    participant,
    operations: [operation],
    timeoutMs: manner.statementMs,
    last: false,
    ticket,
  };
  return async ({ interactiveCalls }) => {
    const executed = await interactiveCalls.execute(sender, { ...call, pack: packWork });
    assert(executed !== null && executed.kind !== "key", "These transactions have no key and no deadline.");
    return executed;
  };
}

/** @throws NemconError */
function openOf(
  { openTransactions }: Coordinator,
  { id }: Dialogue,
): NonNullable<ReturnType<typeof openTransactions.get>> {
  const session = openTransactions.get(id);
  if (session === undefined) throw new NemconError("TICKET_REFUSED", `${id} is not open.`);
  return session;
}
