/**
 * One transaction over three acceptors, as a system for lab/explore: the shipped acceptor and leader machines, the
 * shipped rules for promises that name a convoy, and up to
 * three leaders that compete. The system of lab/explore/machines can't replace it: that one runs whole nodes, in which
 * each further leader takes a crash, so that two leaders make 75 million states and three too many. Here a leader is
 * only what it proposes after a quorum's promises, which leaves half a million states for three.
 *
 * Leader k owns one ballot, and the ballots are in the order of the leaders. Messages stay in flight for ever, which
 * covers loss, copies and any order.
 */

import {
  BALLOT_ZERO,
  protocols,
  type AcceptorRecord,
  type Answer,
  type Ballot,
  type BallotValue,
  type Input,
  type Machine,
  type Membership,
  type Message,
  type NoStateReason,
  type OutcomeRow,
} from "../../../protocols/index.ts";
import { ConvoyPromises } from "../../../coordinator/convoys/promises.ts";
import type { State as AcceptorState } from "../../../protocols/paxos-commit/acceptor.ts";
import { normal, Register, textOf } from "../../../lab/explore/machines/normal.ts";
import type { Picture, System } from "../../../lab/explore/system.ts";
import { Outcomes } from "../../../runtime/engine/index.ts";
import { envOf } from "../../../lab/simulate/setting.ts";

export type AcceptorMachine = Machine<AcceptorState, AcceptorRecord>;

/** What is explored, and what is wrong in it. */
export interface BallotModel {
  readonly branches: number;
  /** Leaders, each with a ballot of its own. */
  readonly ballots: number;
  /** Leaders have the descriptor from a branch in doubt; else a bare id, and what the acceptors say. */
  readonly informed?: boolean;
  /** Once a decision is learned, acceptors may be told to close. */
  readonly closes?: boolean;
  readonly acceptor?: AcceptorMachine;
  /** Promises that a leader waits for; 2 of 3. */
  readonly promises?: number;
  /** Acceptances that choose; 2 of 3. */
  readonly acceptances?: number;
  /** A leader proposes once more in its ballot, from other promises. */
  readonly proposesTwice?: boolean;
  /** A closed acceptor counts as one that promises and has accepted nothing. */
  readonly forgottenPromises?: boolean;
  /** The transaction is a member of a convoy, which begins when so many acceptors have noted that. Absent: of none. */
  readonly notices?: number;
  /** A leader takes the convoy for aborted. */
  readonly ignoresConvoy?: boolean;
  /** Each ballot is also asked for by another coordinator, for a client's question, while the first one has a link. */
  readonly yields?: boolean;
}

const ID = "C.0001.00000001";
const protocol = "paxos-commit" as const;
const ABORTED: Answer = { outcome: "aborted", reason: "TIMEOUT", detail: "", participant: null };
const COMMITTED: Answer = { outcome: "committed", results: new Map(), heuristic: false };
const UNDECIDED: Answer = { outcome: "pending", state: "preparing", participants: [] };
const acceptors = ["A1", "A2", "A3"] as const;
const shipped = protocols["paxos-commit"].acceptor as AcceptorMachine;
const coordinator = protocols["paxos-commit"].coordinator;

/** The coordinator that gave out the id: only that one may say `*`. Each leader is one of its incarnations. */
const LEADER = "C";

/** How often an acceptor has asked for an end is of no matter. */
const plain = { attempts: 1 };

const pairs = [
  [0, 1],
  [0, 2],
  [1, 2],
] as const;
const singles = [[0], [1], [2]] as const;

/** One acceptor: its state, and all that it has ever said. */
interface Past {
  readonly state: AcceptorState | null;
  readonly closed: OutcomeRow | null;
  /** By leader: the answer to its phase 1a. */
  readonly said: readonly (Message | null)[];
  /** `participant ballot value`, once each. */
  readonly accepted: readonly string[];
  readonly hasNoted: boolean;
}

interface Branch {
  readonly name: string;
  /** The index of its vote in a state. */
  readonly at: number;
  readonly prepared: number;
  readonly aborted: number;
}

/**
 * Numbers: the past of each acceptor; the last message of each leader; the vote of each branch; the convoy. A message is never
 * removed, so a leader that has proposed still asks for promises, too.
 */
type State = readonly number[];

const NOTHING = 0;
const FIRST_LEADER = acceptors.length;
const MOST_PASTS = 2 ** 17;
/** A convoy that is running may commit, so it counts as one that has. Branches vote only after the abort. */
const convoy = { new: 0, running: 1, aborted: 2 } as const;

export class CompetingBallots implements System<State> {
  readonly invariants = {
    "one value a branch": (state: State) => {
      const chosen = this.chosenIn(state);
      return this.branches.every(({ name }) => !chosen.has(`${name} prepared`) || !chosen.has(`${name} aborted`));
    },
    "commit validity": (state: State) => {
      const chosen = this.chosenIn(state);
      return this.branches.every(({ name, at, prepared }) => !chosen.has(`${name} prepared`) || state[at] === prepared);
    },
    "no member of a running convoy is decided alone": (state: State) =>
      state.at(-1) !== convoy.running || this.chosenIn(state).size === 0,
  };
  readonly stepInvariants = {};
  private readonly model: BallotModel;
  private readonly machine: AcceptorMachine;
  private readonly membership: Membership;
  private readonly pasts = new Register<Past>();
  /** What may reach an acceptor: messages, and its timer. */
  private readonly inputs = new Register<{ readonly input: Input; readonly text: string } | null>();
  private readonly branches: readonly Branch[];
  /** By leader: its phase 1a. */
  private readonly asks: readonly number[];
  private readonly yielding: readonly number[];
  private readonly flush: number;
  private readonly notice: number;
  private readonly close: Readonly<Record<"commit" | "abort", number>>;
  /** One state, as numbers and as their bytes. */
  private readonly numbers: Uint32Array;
  private readonly bytes: Uint8Array;
  // What was worked out once: the machines are functions of values.
  private readonly pastsAfter = new Map<number, number>();
  private readonly proposals = new Map<number, readonly number[]>();
  private readonly chosen = new Map<number, ReadonlySet<string>>();

  constructor(model: BallotModel) {
    this.model = model;
    this.machine = model.acceptor ?? shipped;
    const participants = Array.from({ length: model.branches }, (_, at) => `P${at + 1}`);
    this.membership = { coordinator: LEADER, participants, group: { version: 1, acceptors } };
    this.numbers = new Uint32Array(FIRST_LEADER + model.ballots + model.branches + 1);
    this.bytes = new Uint8Array(this.numbers.buffer);
    this.inputs.of("nothing", () => null);
    this.flush = this.input({ kind: "timeout", timer: "flush" });
    this.notice = this.message({ kind: "convoy-notice", convoy: "C.0001.00000002" });
    this.close = {
      commit: this.message({ kind: "close", decision: "commit" }),
      abort: this.message({ kind: "close", decision: "abort" }),
    };
    this.branches = participants.map((name, branch) => {
      const at = FIRST_LEADER + model.ballots + branch;
      return { name, at, prepared: this.vote(name, "prepared"), aborted: this.vote(name, "aborted") };
    });
    this.asks = Array.from({ length: model.ballots }, (_, leader) =>
      this.message({ kind: "phase-1a", ballot: ballotOf(leader), yields: false }),
    );
    this.yielding = this.asks.map((_, leader) => {
      const body = { kind: "phase-1a", ballot: ballotOf(leader), yields: true } as const;
      return this.input({ kind: "message", from: "C2", body, expired: false });
    });
  }

  initial(): State[] {
    const { ballots, branches, notices } = this.model;
    const said = Array(ballots).fill(null);
    const past = this.past({ state: null, closed: null, said, accepted: [], hasNoted: false });
    const first = notices === undefined ? convoy.aborted : convoy.new;
    return [[past, past, past, ...Array<number>(ballots + branches).fill(NOTHING), first]];
  }

  successors(state: State, next: (label: string, successor: State) => void): void {
    const noted = state.slice(0, FIRST_LEADER).filter((past) => this.pasts.at(past).hasNoted).length;
    if (state.at(-1) === convoy.new && noted >= (this.model.notices ?? 0))
      next("the convoy begins", state.with(state.length - 1, convoy.running));
    if (state.at(-1) !== convoy.aborted) next("the convoy aborts", state.with(state.length - 1, convoy.aborted));
    for (const { name, at, prepared, aborted } of this.branches) {
      if (state[at] !== NOTHING || state.at(-1) !== convoy.aborted) continue;
      next(`${name} prepares`, state.with(at, prepared));
      next(`${name} aborts`, state.with(at, aborted));
    }
    for (const [leader, asks] of this.asks.entries()) {
      const sent = state[FIRST_LEADER + leader];
      if (sent === NOTHING) next(`leader ${leader + 1} asks`, state.with(FIRST_LEADER + leader, asks));
      else if (sent === asks || this.model.proposesTwice === true)
        for (const proposal of this.proposalsOf(state, leader))
          next(`leader ${leader + 1} proposes`, state.with(FIRST_LEADER + leader, proposal));
    }
    const inputs = this.inputsIn(state);
    for (const [at, acceptor] of acceptors.entries())
      for (const input of inputs) {
        const after = this.pastAfter(state[at] ?? 0, input);
        if (after !== state[at]) next(`${acceptor} takes ${this.inputs.at(input)?.text}`, state.with(at, after));
      }
  }

  /** Acceptors are alike. */
  canonical(state: State): State {
    const [a = 0, b = 0, c = 0] = state;
    if (a <= b && b <= c) return state;
    const [least = 0, middle = 0, most = 0] = [a, b, c].sort((one, other) => one - other);
    return state.with(0, least).with(1, middle).with(2, most);
  }

  pack(state: State): Uint8Array {
    this.numbers.set(state);
    return this.bytes;
  }

  unpack(bytes: Uint8Array): State {
    this.bytes.set(bytes);
    return [...this.numbers];
  }

  picture(state: State): Picture {
    return Object.fromEntries(acceptors.map((name, at) => [name, textOf(this.pasts.at(state[at] ?? 0))]));
  }

  private input(input: Input): number {
    const text = textOf(input);
    return this.inputs.of(text, () => ({ input, text }));
  }

  private message(body: Message): number {
    return this.input({ kind: "message", from: LEADER, body, expired: false });
  }

  private vote(participant: string, value: BallotValue): number {
    const proposals = [{ participant, value }];
    const { membership } = this;
    return this.message({ kind: "phase-2a", ballot: BALLOT_ZERO, membership, proposals, words: [], begins: false });
  }

  private past(past: Past): number {
    const state = normal(past.state, plain);
    const same = { ...past, state, said: past.said.map((said) => normal(said, plain)) };
    const number = this.pasts.of(textOf(same), () => same);
    if (number >= MOST_PASTS) throw new RangeError("the model is too large");
    return number;
  }

  /** All that may reach an acceptor next. */
  private inputsIn(state: State): number[] {
    const sent = state.slice(FIRST_LEADER, -1).filter((input) => input !== NOTHING);
    if (this.model.notices !== undefined) sent.push(this.notice);
    if (this.model.yields === true) sent.push(...this.yielding);
    const asked = this.asks.filter((_, leader) => state[FIRST_LEADER + leader] !== NOTHING);
    const decision = this.model.closes === true ? this.decisionIn(state) : null;
    return [...new Set([this.flush, ...asked, ...sent, ...(decision === null ? [] : [this.close[decision]])])];
  }

  private decisionIn(state: State): "commit" | "abort" | null {
    const chosen = this.chosenIn(state);
    if (this.branches.some(({ name }) => chosen.has(`${name} aborted`))) return "abort";
    return this.branches.every(({ name }) => chosen.has(`${name} prepared`)) ? "commit" : null;
  }

  /** `participant value` for each value that a quorum has accepted in one ballot. */
  private chosenIn(state: State): ReadonlySet<string> {
    const pasts = state.slice(0, FIRST_LEADER);
    return kept(this.chosen, numberOf(pasts), () => {
      const { acceptances = 2 } = this.model;
      const accepted = pasts.flatMap((past) => this.pasts.at(past).accepted);
      const chosen = accepted.filter((each) => accepted.filter((other) => other === each).length >= acceptances);
      return new Set(chosen.map((each) => each.replace(/ .* /, " ")));
    });
  }

  /** What a leader may propose: the shipped machine is told the promises of each quorum that has answered. */
  private proposalsOf(state: State, leader: number): readonly number[] {
    const pasts = state.slice(0, FIRST_LEADER);
    const isAborted = state.at(-1) === convoy.aborted || this.model.ignoresConvoy === true;
    const answers = isAborted ? [ABORTED] : [UNDECIDED, COMMITTED];
    return kept(this.proposals, (isAborted ? 1 : -1) * (1 + numberOf([leader, ...pasts])), () => {
      const promises = pasts.map((past) => this.pasts.at(past).said[leader] ?? null);
      return (this.model.promises === 1 ? singles : pairs)
        .map((quorum) => quorum.flatMap((at) => promises[at] ?? []))
        .filter((heard) => heard.length >= (this.model.promises ?? 2))
        .flatMap((heard) => answers.map((answer) => this.propose(leader, heard, answer)))
        .filter((proposal) => proposal !== NOTHING);
    });
  }

  /**
   * @param ofConvoy what the leader learns when it asks for the convoy's decision
   * @returns NOTHING: the leader was told the outcome, or waits
   */
  private propose(leader: number, promises: readonly Message[], ofConvoy: Answer): number {
    const env = envOf(LEADER, { incarnation: leader + 1, group: () => this.membership.group });
    const told = (from: string, body: Message) => ({ kind: "message", from, body, expired: false }) as const;
    const membership = this.model.informed === true ? this.membership : null;
    const request = told("A1", { kind: "outcome-request", membership });
    let step = coordinator.stepWithoutState(env, ID, { kind: "lost" }, request);
    const tell = (from: string, body: Message): void => {
      if (step.state !== null) step = coordinator.step(env, step.state, told(from, body));
    };
    const live = (id: string) =>
      id === ID && step.state !== null ? { protocol, view: coordinator.view(step.state), sinceMs: 0 } : undefined;
    const held = new ConvoyPromises({
      live,
      isLive: (id) => live(id) !== undefined,
      outcomes: new Outcomes(),
      ask: (_id, _protocol, onOutcome) => onOutcome(ofConvoy),
      deliver: (from, envelopes) => envelopes.forEach(({ body }) => tell(from, body)),
      hook: () => undefined,
    });
    // A quorum of one counts twice.
    for (const [at, acceptor] of ["A1", "A2"].entries()) {
      const said = promises[at % promises.length];
      if (said === undefined || step.state === null) break;
      const isForgotten = said.kind === "forgotten" && this.model.forgottenPromises === true;
      const promise: Message = isForgotten
        ? { kind: "phase-1b", ballot: ballotOf(leader), membership: null, casts: [], star: null, words: [] }
        : said;
      if (promise.kind === "convoy-promise") held.take(acceptor, { transaction: ID, protocol, body: promise });
      else tell(acceptor, promise);
    }
    const proposal = step.sends?.find(({ body }) => body.kind === "phase-2a")?.body;
    return proposal === undefined ? NOTHING : this.message(proposal);
  }

  private pastAfter(past: number, input: number): number {
    return kept(this.pastsAfter, numberOf([past, input]), () => this.take(past, input));
  }

  private take(number: number, given: number): number {
    const past = this.pasts.at(number);
    const { input } = this.inputs.at(given) ?? {};
    if (input === undefined) return number;
    const env = envOf("A1");
    const absence: NoStateReason = past.closed === null ? { kind: "fresh" } : { kind: "closed", closed: past.closed };
    const step =
      past.state === null
        ? this.machine.stepWithoutState(env, ID, absence, input)
        : this.machine.step(env, past.state, input);
    if (step.ignored !== undefined) return number;
    const answers = (step.sends ?? []).map((send) => send.body);
    const promise = answers.find(({ kind }) => ["phase-1b", "convoy-promise", "forgotten"].includes(kind));
    const accepted = answers.flatMap((answer) => (answer.kind === "phase-2b" ? this.acceptedIn(answer) : []));
    return this.past({
      state: step.state,
      closed: step.state === null ? (step.closed?.outcome ?? past.closed) : null,
      said: past.said.map((said, leader) => said ?? (given === this.asks[leader] ? (promise ?? null) : null)),
      accepted: [...new Set([...past.accepted, ...accepted])].sort(),
      hasNoted: past.hasNoted || answers.some(({ kind }) => kind === "convoy-noted"),
    });
  }

  private acceptedIn({ ballot, membership, accepted }: Message & { readonly kind: "phase-2b" }): string[] {
    const all = this.membership.participants.map((participant) => ({ participant, value: "aborted" }));
    return (membership === null ? all : accepted).map(
      ({ participant, value }) => `${participant} ${ballot.counter}.${ballot.incarnation} ${value}`,
    );
  }
}

function ballotOf(leader: number): Ballot {
  return { counter: 1, node: LEADER, incarnation: leader + 1 };
}

/** One number for up to four, of which the first is the smallest. */
function numberOf(parts: readonly number[]): number {
  return parts.reduce((before, part) => before * MOST_PASTS + part, 0);
}

function kept<T>(known: Map<number, T>, key: number, work: () => T): T {
  const found = known.get(key);
  if (found !== undefined) return found;
  const made = work();
  known.set(key, made);
  return made;
}
