/** Events of the termination in a few words, and the parts of a step that `line` leaves out. */

import type {
  Answer,
  Decision,
  Election,
  Input,
  LogRecord,
  Message,
  SiteState,
  Step,
} from "../../../protocols/index.ts";
import { active, can, env, type Event, id, line, machinesOf, message, name, run, token } from "../two-phase/lines.ts";

type AnyStep = Step<unknown, LogRecord>;
export type Row = readonly [rule: string, events: readonly Event[], does: string];

export const forms = ["3pc", "3pc-plain"] as const;

export const of = (round: number, node: string): Election => ({ round, node });
export const NONE = of(0, "");
export const FIRST = of(1, "C");

export const request = (from: string, election: Election): Input => message(from, { kind: "state-request", election });
export const precommit = (from: string, election = FIRST): Input => message(from, { kind: "precommit", election });
export const preabort = (from: string, election: Election): Input => message(from, { kind: "preabort", election });
export const accepted = (from: string, election = FIRST): Input => message(from, { kind: "attempt-ack", election });
export const refused = (from: string, elected: Election): Input => message(from, { kind: "refused", elected });
export const decides = (from: string, decision: Decision): Input => message(from, { kind: "decision", decision });
export const report = (
  from: string,
  election: Election,
  state: SiteState,
  { attempt = NONE, restarted = false } = {},
): Input => message(from, { kind: "state-report", election, state, attempt, restarted });
export const down = (node: string): Input => ({ kind: "suspicion", node, suspected: true });
export const up = (node: string): Input => ({ kind: "suspicion", node, suspected: false });
export const ask: Input = { kind: "ask", reply: 7 };

/** Brings a branch to state w in a transaction of these participants. */
export const votedAmong = (...participants: string[]): Event[] => [
  ...active,
  message("C", { kind: "prepare", participants, token, workCount: 1, work: null }),
  can,
];

/** One node's machine. The node "C" is the coordinator. */
export class Site {
  private readonly machine: ReturnType<typeof machinesOf>["participant"];
  private readonly self: string;

  constructor(protocol: (typeof forms)[number], self: string) {
    this.machine = machinesOf(protocol)[self === "C" ? "coordinator" : "participant"];
    this.self = self;
  }

  /** The step of the last event. */
  after(events: readonly Event[], from: unknown = null): AnyStep {
    return run(this.machine, this.self, events, from);
  }

  /** The step of the last event, as a line. */
  does(events: readonly Event[], from: unknown = null): string {
    return line(this.machine, this.after(events, from));
  }

  /** The step that restores the site from the records that these events have written. */
  restartedAfter(events: readonly Event[]): AnyStep {
    const records = events.flatMap((_, last) => this.after(events.slice(0, last + 1)).records ?? []);
    return this.machine.restore(
      env(this.self),
      id,
      records.map(({ record }) => record),
    );
  }
}

/** The messages of a step, each with its election and the state that it reports: `state-report(2Q, waiting)→Q`. */
export function sent({ sends = [] }: AnyStep): string[] {
  return sends.map(({ to, body }) => `${name(body)}${contentOf(body)}→${to}`);
}

function contentOf(body: Message): string {
  if (body.kind === "refused") return `(${body.elected.round}${body.elected.node})`;
  if (!("election" in body)) return "";
  return `(${body.election.round}${body.election.node}${body.kind === "state-report" ? `, ${body.state}` : ""})`;
}

export function answers({ effects = [] }: AnyStep): Answer[] {
  return effects.flatMap((effect) => (effect.kind === "reply" ? [effect.answer] : []));
}
