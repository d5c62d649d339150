/** The process of a participant that runs each visit as one operation. */

import { defineOperation, serveParticipant } from "../../../participant/index.ts";
import type { Methods } from "../processes/calls.ts";
import { runWork, workOf } from "./transactions.ts";

const visit = defineOperation({
  arguments: { json: "text" },
  run: (branch, { json }) => {
    const work = workOf(...(JSON.parse(json) as Parameters<typeof workOf>));
    return { result: runWork(work, ({ sql, values, forUpdate }) => branch.sql(sql, values, { forUpdate }).rows) };
  },
});

export const methods: Methods = {
  serve: async (config: Parameters<typeof serveParticipant>[0]) => {
    const { ready } = await serveParticipant(config, { operations: { visit } });
    await ready;
  },
};
