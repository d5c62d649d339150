/** Gives a schedule resources or journals that answer later. */

import type { ProtocolName } from "../../protocols/index.ts";
import type { Schedule } from "./scheduled.ts";
import type { StorageKind } from "./setting.ts";

export function withStorage(schedule: Schedule, storage: StorageKind): Schedule {
  if (storage === "local") return schedule;
  const changed = {
    ...schedule,
    setup: { ...schedule.setup, storage },
    // A copy of a node's directory holds neither the data of a database server, nor a journal on other machines.
    faults: schedule.faults.filter(({ kind }) => kind !== "directory" && kind !== "power cut"),
  };
  if (storage === "later-journals") return changed;
  return {
    ...changed,
    setup: { ...changed.setup, defaultProtocol: offered(schedule.setup.defaultProtocol) },
    transactions: schedule.transactions.map(withOfferedProtocol),
    keyed: schedule.keyed.map(withOfferedProtocol),
    workers: schedule.workers.map(withOfferedProtocol),
  };
}

function withOfferedProtocol<Planned extends { readonly protocol: ProtocolName }>(planned: Planned): Planned {
  return { ...planned, protocol: offered(planned.protocol) };
}

/** Participants with an external resource refuse presumed commit (protocols §A.2). */
function offered(protocol: ProtocolName): ProtocolName {
  return protocol === "2pc-presumed-commit" ? "2pc" : protocol;
}
