/** Wraps the state machines of the registry while a test runs, to plant bugs or to listen. */

import {
  type AcceptorRecord,
  type CoordinatorRecord,
  type LogRecord,
  type Machine,
  type ParticipantRecord,
  type Protocol,
  type ProtocolName,
  protocols,
  type Step,
} from "../../protocols/index.ts";

export interface Wrapped {
  readonly coordinator?: (machine: Machine<unknown, CoordinatorRecord>) => Machine<unknown, CoordinatorRecord>;
  readonly participant?: (machine: Machine<unknown, ParticipantRecord>) => Machine<unknown, ParticipantRecord>;
  readonly acceptor?: (machine: Machine<unknown, AcceptorRecord>) => Machine<unknown, AcceptorRecord>;
  /** Replaces properties of the protocol in the registry. */
  readonly as?: Partial<Omit<Protocol, "coordinator" | "participant">>;
}

/** @returns the protocol with its machines wrapped; the registry is not changed */
export function wrapped(name: ProtocolName, { coordinator, participant, acceptor, as }: Wrapped): Protocol {
  const real: Protocol = { ...protocols[name], ...as };
  return {
    ...real,
    coordinator: coordinator?.(real.coordinator) ?? real.coordinator,
    participant: participant?.(real.participant) ?? real.participant,
    acceptor: real.acceptor === null ? null : (acceptor?.(real.acceptor) ?? real.acceptor),
  };
}

/** Calls `run` while the registry has the wrapped machines. */
export async function withMachines<T>(name: ProtocolName, changes: Wrapped, run: () => Promise<T>): Promise<T> {
  const registry = protocols as Record<ProtocolName, Protocol>;
  const real = registry[name];
  registry[name] = wrapped(name, changes);
  try {
    return await run();
  } finally {
    registry[name] = real;
  }
}

export function onSteps<R>(
  machine: Machine<unknown, R>,
  change: (step: Step<unknown, R>) => Step<unknown, R>,
): Machine<unknown, R> {
  return {
    ...machine,
    step: (env, state, input) => change(machine.step(env, state, input)),
    stepWithoutState: (env, id, absence, input) => change(machine.stepWithoutState(env, id, absence, input)),
    restore: (env, id, records) => change(machine.restore(env, id, records)),
  };
}

/** Records of these kinds may be lost in a crash, although every node believes that they were forced. */
export function unforced<R extends LogRecord>(
  machine: Machine<unknown, R>,
  ...kinds: readonly R["kind"][]
): Machine<unknown, R> {
  return onSteps(machine, (step) => ({
    ...step,
    records: step.records?.map(({ record, force }) => ({ record, force: force && !kinds.includes(record.kind) })),
  }));
}
