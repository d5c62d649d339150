/** Transfers whose statements the caller sends to a coordinator in another way than by the library's `submit`. */

import { Agent, request, type IncomingMessage } from "node:http";
import { connect } from "../../../client/index.ts";
import type { OneShot } from "../../index.ts";
import type { Way } from "../ways/way.ts";

export interface TransferOutcome {
  readonly kind: string;
  readonly reason?: string | undefined;
  readonly detail?: string | undefined;
}

/** A way from a function. If it throws, the outcome is unknown. */
export function wayBy(transfer: (job: OneShot) => Promise<TransferOutcome>): Way {
  return {
    submit: (job, tell) =>
      void transfer(job).then(
        ({ kind, reason = kind, detail = "" }) =>
          kind === "committed" ? tell(kind, detail) : tell(kind === "aborted" ? kind : "unknown", reason),
        (error: Error) => tell("unknown", error.message),
      ),
  };
}

/** A call to begin, one for each statement, and one to commit. */
export function interactiveWay(address: string): Way {
  const client = connect(address);
  return wayBy(({ branches }) =>
    client.transact(async (tx) => {
      for (const { participant, operations } of branches)
        for (const { sql, parameters } of operations) await tx.on(participant).sql(sql, parameters);
    }),
  );
}

/** Not by `fetch`: it takes more CPU time than the servers, whose convoys then stay small. */
export function httpWay(address: string): Way {
  const url = new URL(`http://${address}/v1/transactions`);
  const options = {
    method: "POST",
    headers: { "content-type": "application/json" },
    agent: new Agent({ keepAlive: true }),
  };
  const post = (body: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const onResponse = (response: IncomingMessage): void => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.on("end", () => resolve(text)).on("error", reject);
      };
      request(url, options, onResponse).on("error", reject).end(body);
    });
  return wayBy(async ({ branches }) => {
    const { outcome = "", detail } = JSON.parse(await post(JSON.stringify({ branches }))) as {
      readonly outcome?: string;
      readonly detail?: string;
    };
    return { kind: outcome, detail };
  });
}
