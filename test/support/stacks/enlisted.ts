/** An enlisted service without a proxy: `enlisted.ts URL PORT SERVICES`. It knows the steps of test/suites/stacks/. */

import { existsSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { Pool } from "pg";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";

const [connectionString, port, services] = process.argv.slice(2);
const pool = new Pool({ connectionString }).on("error", () => undefined);
const service = enlist(pool, {
  client: connect(),
  participant: "node",
  services: JSON.parse(services!),
  idempotency: { user: () => "all", timeoutMs: 60_000 },
});

function die(path: string): void {
  if (!existsSync(path)) return;
  rmSync(path);
  process.kill(process.pid, "SIGKILL");
}

async function run(request: IncomingMessage, response: ServerResponse): Promise<void> {
  for (const step of ((await json(request)) as { steps: string[] }).steps) {
    const [, word, url, body] = /^(CALL|PUT) (\S+) (.*)/.exec(step) ?? [];
    if (step === "RAISE") throw new Error("The handler has failed.");
    else if (step.startsWith("DIE ")) die(step.slice(4));
    else if (step.startsWith("STATUS ")) response.statusCode = Number(step.slice(7));
    else if (url === undefined) await pool.query(step);
    else
      await fetch(url, {
        method: word === "PUT" ? word : "POST",
        headers: { "Content-Type": "application/json" },
        body: body!,
      });
  }
}

createServer((request, response) => {
  service.middleware(request, response, () =>
    run(request, response).then(
      () => response.end(),
      () => response.writeHead(500).end(),
    ),
  );
}).listen(Number(port), "127.0.0.1", () => process.stdout.write(`${port}\n`));
