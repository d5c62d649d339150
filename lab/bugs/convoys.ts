/** Planted bugs of convoys: each breaks one rule of protocols §A.17 or §C.10. */

import type { TableChange } from "../../participant/tables/index.ts";
import { promiseAfter, type TransactionId } from "../../protocols/index.ts";
import { FakeResource } from "../simulate/world/resource.ts";
import type { SimulatedTables } from "../simulate/world/tables.ts";
import type { Bug } from "./bug.ts";

class FirstKeyOnly extends FakeResource {
  protected override tablesWith(own: readonly TableChange[], id: TransactionId): SimulatedTables {
    return super.tablesWith(
      own.filter(({ table }, at) => table !== "keys" || at === 0),
      id,
    );
  }
}

const ofConvoys = { protocol: "2pc", workload: "convoys" } as const;

export const convoyBugs: readonly Bug[] = [
  {
    ...ofConvoys,
    name: "member-presumed-aborted",
    what: "a question about a member of an undecided convoy does not wait",
    ports: { changeCoordinator: ({ engine }) => void (engine.reserve = () => true) },
    seenBy: ["client truth"],
  },
  {
    ...ofConvoys,
    name: "members-written-late",
    what: "the outcomes of a convoy's members are written after its decision, and not with it",
    ports: {
      changeCoordinator: ({ runner }) => {
        const start = runner.startInEngine.bind(runner);
        runner.startInEngine = (request, told, hooks) =>
          start(
            request,
            (answer) => {
              if (answer.outcome === "committed") hooks?.committing?.();
              told(answer);
            },
            hooks && { closing: (outcome) => hooks.closing(outcome), committing: () => undefined },
          );
      },
    },
    seenBy: ["client truth"],
  },
  {
    ...ofConvoys,
    name: "convoy-stores-one-key",
    what: "a convoy stores only the key of its first member",
    ports: { resource: FirstKeyOnly },
    seenBy: ["whole work"],
  },
  {
    ...ofConvoys,
    protocol: "paxos-commit",
    name: "member-forgets-convoy",
    what: "a leader that is asked for a member does not look for the decision of its convoy",
    ports: {
      changeCoordinator: ({ engine, promises }) => {
        promises.take = (from, promise) =>
          engine.deliver(from, [{ ...promise, body: promiseAfter(promise.body, "abort") }]);
      },
    },
    seenBy: ["client truth"],
  },
];
