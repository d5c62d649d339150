// Stands for your application in compose.replicas.yaml and kubernetes/: it places an order each second.
import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { connect } from "nemcon";

// The first process of a container ignores signals for which it has no handler.
process.on("SIGTERM", () => process.exit(0));

// The addresses are in NEMCON_COORDINATORS, and the certificate in NEMCON_TLS_….
const client = connect();
for (;;) {
  const id = randomUUID();
  const operations = [{ sql: "INSERT INTO orders (id) VALUES (?)", parameters: [id] }];
  const outcome = await client.submit({ branches: [{ participant: "orders", operations }] }).then(
    ({ kind, reason = "" }) => `${kind} ${reason}`,
    ({ message }) => `refused ${message}`,
  );
  process.stdout.write(`${id} ${outcome}\n`);
  await setTimeout(1_000);
}
