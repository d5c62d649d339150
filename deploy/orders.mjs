// Stands for your application in compose.replicas.yaml and kubernetes/: it places an order each second, through its sidecar.
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";

// The first process of a container ignores signals for which it has no handler.
process.on("SIGTERM", () => process.exit(0));

const { NEMCON_URL: url, NEMCON_PARTICIPANT: participant } = process.env;
for (;;) {
  const id = randomUUID();
  const operations = [{ sql: "INSERT INTO orders (id) VALUES (?)", parameters: [id] }];
  const request = {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ branches: [{ participant, operations }] }),
  };
  const { outcome = "refused", reason = "" } = await fetch(`${url}/v1/transactions`, request)
    .then((response) => response.json())
    .catch(({ message }) => ({ outcome: "unknown", reason: message }));
  process.stdout.write(`${id} ${outcome} ${reason}\n`);
  await setTimeout(1_000);
}
