/** A runner and its submits whose neighbours only record their calls. The test answers for the engine. */

import { vi } from "vitest";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import type { OnOutcome } from "../../../coordinator/transactions/enlistment.ts";
import { ProtocolSelector } from "../../../coordinator/transactions/protocol-selector.ts";
import { TransactionRunner, type RunnerOptions } from "../../../coordinator/transactions/runner.ts";
import type { Session } from "../../../coordinator/transactions/sessions.ts";
import { Submits } from "../../../coordinator/transactions/submits.ts";
import type { Answer, Cause, Descriptor } from "../../../protocols/index.ts";
import { packWork } from "../../../runtime/values/index.ts";
import { fake, ManualTime } from "./fakes.ts";

export const WORK = packWork([{ kind: "sql", statement: "s", parameters: [], expectRows: null }]);
export const GROUP = { version: 1, acceptors: ["A1", "A2", "A3"] };
/** The start clock stands at this many microseconds. */
export const BEGAN = 7_000_000;
/** An id that was given to the caller "shop", and is not used yet. */
export const GIVEN = "C.0001.000000zz";

interface Start extends Descriptor {
  readonly isNew: boolean;
  readonly cause: Cause | null;
  readonly answer: ((answer: Answer) => void) | null;
  readonly began: number | undefined;
}

type OnAnswer = (answer: Answer) => void;
const spy = () => vi.fn<(...call: unknown[]) => unknown>();
const passing = () =>
  vi.fn<(id: string, answer: Answer, when: unknown, leftMs: number, onAnswer: OnAnswer) => void>(
    (_id, answer, _when, _leftMs, onAnswer) => onAnswer(answer),
  );

/** The default timeout is 5 s, and each decision has taken 40 ms. Clients know P1 as "orders". */
export function setUp({ down = [] as string[], convoysAfter = 0, hasSpans = true } = {}) {
  const [time, starts, told] = [new ManualTime(), [] as Start[], [] as [string, Answer][]];
  const [open, unused] = [new Map<string, object>(), new Set([GIVEN])];
  const groups = { name: "0000000a", all: () => [GROUP], of: () => GROUP, allowUnnamed: () => undefined };
  let idCount = 0;
  const parts = {
    node: "C",
    times: { voteMs: 5_000, idleMs: 60_000 },
    clock: time,
    groups,
    engine: {
      queuedCount: 0,
      startClock: { next: vi.fn<() => number>(() => BEGAN) },
      services: { nodeOf: (name: string) => (name === "orders" ? "P1" : name), named: (answer: Answer) => answer },
      reserve: () => true,
      start: (descriptor: Descriptor, isNew: boolean, cause: Cause | null, answer: OnAnswer | null, began?: number) =>
        starts.push({ ...descriptor, isNew, cause, answer, began }),
    },
    sessions: {
      size: 0,
      get: (id: string) => open.get(id),
      plans: () => [{ participant: "P1", token: 1, workCount: 1, work: null }],
      begin: vi.fn<(id: string, protocol: string, more: object) => object>((id, protocol, more) => ({
        id,
        protocol,
        ...more,
      })),
      work: vi.fn<
        (session: Session, at: string, work: unknown, timeMs: number, onEnd: (worked: object) => void) => void
      >(),
      end: spy(),
    },
    ids: {
      next: (group: string) => `C.0001.${String((idCount += 1)).padStart(8, "0")}${group && `-${group}`}`,
      holderOf: (id: string) => (unused.has(id) ? "shop" : null),
      use: (id: string) => unused.delete(id),
    },
    protocolSelector: new ProtocolSelector({
      node: "C",
      defaultProtocol: "2pc",
      allowUnsafe: false,
      groups,
      isUp: () => true,
    }),
    queries: { hide: spy(), changed: spy() },
    recent: { begun: spy() },
    checks: { confirmed: spy(), retry: spy(), branches: spy(), here: spy(), notRetired: spy() },
    admission: {
      underway: 0,
      callerOf: vi.fn<() => string | null>(() => null),
      check: spy(),
      checkRate: spy(),
      checkSize: spy(),
      begin: spy(),
      answered: spy(),
      end: vi.fn<(id: string) => number>(() => 40),
    },
    downNodes: {
      areAnyAbsent: down.length > 0,
      isDown: (node: string) => down.includes(node),
      causeOf: (nodes: string[]) => ({ reason: "PARTICIPANT_UNREACHABLE", detail: nodes.join(), participant: null }),
    },
    disks: { check: vi.fn<(participants: string[], groupOf: () => unknown) => void>() },
    applied: { pass: passing(), passAgain: passing() },
    convoys: {
      after: convoysAfter,
      resources: { takesConvoys: () => true },
      scheduler: time,
      notices: {
        decided: spy(),
        acceptorsOf: () => ["A1"],
        send: (_: unknown, onEnd: (is: boolean) => void) => onEnd(false),
      },
    },
    spans: { begun: vi.fn<(...call: unknown[]) => boolean>(() => false), decided: spy() },
  };
  const options = fake<RunnerOptions>({ ...parts, spans: hasSpans ? parts.spans : null });
  const runner = new TransactionRunner(options);
  const submits = new Submits(options, runner, { read: () => undefined });
  const tell: OnOutcome = (answer, id) => void told.push([id, answer]);
  const branches = ["orders", "P2"].map((participant) => ({ participant, work: () => WORK }));
  const submit = (more: Partial<SubmitCall> = {}) =>
    submits.submit({ id: null, protocol: "", timeoutMs: 0, patienceMs: 9_000, branches, ...more }, tell);
  return { ...parts, time, starts, told, open, runner, tell, submit };
}
