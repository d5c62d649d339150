/** A worker of a pipeline, as a process of its own: books each message, and tells the next stage. */

import { connect } from "../../../../node/client/index.ts";

const [, , addresses = "", topic = "", at = "", to = ""] = process.argv;
const client = connect(addresses.split(","), { defaultTimeoutMs: 60_000 });

interface Order {
  readonly id: number;
  readonly customer: number;
}

await client.consume<Order>(topic, { at, as: to, lanes: 4, timeoutMs: 10_000 }, async (messages, transaction) => {
  for (const { body, key } of messages) {
    await transaction.on(to).sql("INSERT INTO booked (id, customer) VALUES (?, ?)", [body.id, body.customer]);
    await transaction.on(to).send("booked", body, { key });
  }
});
