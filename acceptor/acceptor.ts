/** The acceptor as a library, without gRPC and SQLite: it joins the machines and the engine over ports. */

import { protocols, type LogRecord, type Machine, type Step } from "../protocols/index.ts";
import { EngineHost, type AnyMachine, type EngineHostOptions } from "../runtime/engine/index.ts";

export class Acceptor extends EngineHost {
  constructor(options: EngineHostOptions) {
    super(options, {
      machines: (protocol) => protocols[protocol].acceptor ?? bystander,
      resource: null,
      lockWaitMs: 0,
    });
  }
}

/** The machine for protocols without acceptors. A message to it is an error, and raises an alarm. */
const bystander: AnyMachine = {
  init: () => null,
  step: () => ({ state: null, ignored: "nothing-to-do" }),
  restore: () => ({ state: null }),
  stepWithoutState: (_env, _id, _absence, input): Step<unknown, LogRecord> =>
    input.kind === "message"
      ? {
          state: null,
          effects: [
            {
              kind: "alarm",
              alarm: "impossible-message",
              detail: `${input.from} sent ${input.body.kind} of a protocol that has no acceptors`,
            },
          ],
        }
      : { state: null, ignored: "nothing-to-do" },
  view: () => ({ state: "active", participants: [], coordinator: null }),
} satisfies Machine<unknown, LogRecord>;
