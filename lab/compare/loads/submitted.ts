/** A load whose client sends the statements through the coordinator. */

import type { Client, Outcome } from "../../../node/client/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { WorkGate, type Job, type OneShot } from "../../index.ts";
import type { ProtocolLoad } from "./load.ts";

export function submittedLoad(protocol: ProtocolName, source: Pick<ProtocolLoad, "begin" | "next">): ProtocolLoad {
  const gate = new WorkGate();
  const next = (): Job => {
    const job = source.next();
    if (!gate.isWaiting || job.branches === null) return job;
    const run: Job["run"] = async (client, timeoutMs) => job.answered(await stepwise(job, client, timeoutMs, gate));
    return { type: job.type, number: job.number, branches: null, run };
  };
  return {
    protocol,
    next,
    begin: () => source.begin(),
    hold: (wanted) => gate.hold(wanted),
    release: () => gate.release(),
  };
}

/** A submitted branch works and votes in one step. Only an interactive transaction can be struck between the two. */
function stepwise({ branches }: OneShot, client: Client, timeoutMs: number, gate: WorkGate): Promise<Outcome> {
  const participants = branches.map(({ participant }) => participant);
  return client.transact(
    async (transaction) => {
      for (const { participant, operations } of branches)
        for (const { sql, parameters, expect } of operations)
          await transaction.on(participant).sql(sql, parameters, expect === undefined ? {} : { expect });
      await gate.pass(transaction.id, participants);
    },
    { timeoutMs },
  );
}
