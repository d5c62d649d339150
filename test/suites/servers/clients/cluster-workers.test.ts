/** Workers of `node:cluster`, as pm2 starts them, share no port of nemcon: each has its own journal and databases. */

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { freePorts } from "../../../../runtime/host/process/index.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";

test("each worker gets a free port of its own, and only one gets a named port", async () => {
  const [named, probes] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const file = join(freshDirectory(), "workers.mjs");
  const program = `
    import cluster from "node:cluster";
    import { once } from "node:events";
    if (cluster.isPrimary) {
      const next = async () => (await once(cluster.fork(), "message"))[0];
      console.log(JSON.stringify([await next(), await next()]));
      for (const worker of Object.values(cluster.workers)) worker.process.kill("SIGKILL");
    } else {
      const { serve } = await import("${new URL("../../../../runtime/net/port/index.ts", import.meta.url).href}");
      const listen = (options) =>
        serve({ address: "127.0.0.1:0", services: [], ...options }).then(({ address }) => address, ({ reason }) => reason);
      process.send([await listen({}), await listen({ address: "${named}" }), await listen({ probes: "${probes}" })]);
    }`;
  writeFileSync(file, program);
  const [first, second] = JSON.parse((await promisify(execFile)(process.execPath, [file])).stdout) as string[][];
  const address: unknown = expect.stringMatching(/^127/);
  expect(first).toEqual([address, named, address]);
  expect(second).toEqual([address, "PORT_TAKEN", "PORT_TAKEN"]);
  expect(second?.[0]).not.toBe(first?.[0]);
});
