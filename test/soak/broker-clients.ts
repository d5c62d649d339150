/** The other side of each broker: it publishes events to `checkout`, and reads what the service publishes to `placed`. */

import { onTestFinished } from "vitest";
import type { Untyped } from "../support/enlist/servers.ts";

export interface BrokerClient {
  publish(orders: readonly number[], idPrefix?: string): Promise<void>;
  /** Whether no event waits for its delivery. RabbitMQ counts an unacknowledged one only once its consumer is gone. */
  isDrained(): Promise<boolean>;
  /** @returns the order of each distinct id that has been published to `placed` */
  placed(): Promise<number[]>;
}

const eventOf = (order: number, idPrefix = "event"): Buffer =>
  Buffer.from(JSON.stringify({ id: `${idPrefix}-${order}`, order }));
const orderIn = (content: Buffer): number => (JSON.parse(String(content)) as { order: number }).order;

export function rabbitClient(amqp: Untyped, address: string): BrokerClient {
  async function withChannel<T>(work: (channel: Untyped) => Promise<T>): Promise<T> {
    const connection = await amqp.connect(`amqp://${address}`, { noDelay: true });
    return work(await connection.createConfirmChannel()).finally(() => connection.close());
  }
  return {
    publish: (orders, idPrefix) =>
      withChannel(async (channel) => {
        await channel.assertQueue("checkout", { durable: true });
        for (const order of orders) channel.sendToQueue("checkout", eventOf(order, idPrefix), { persistent: true });
        await channel.waitForConfirms();
      }),
    isDrained: () => withChannel(async (channel) => (await channel.checkQueue("checkout")).messageCount === 0),
    placed: () =>
      withChannel(async (channel) => {
        const orders = new Map<string, number>();
        for (let message = await channel.get("placed"); message; message = await channel.get("placed"))
          orders.set(message.properties.messageId, orderIn(message.content));
        return [...orders.values()];
      }),
  };
}

export async function kafkaClient({ Kafka, logLevel }: Untyped, address: string): Promise<BrokerClient> {
  const retry = { retries: 120, maxRetryTime: 1_000 };
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry });
  async function connected(client: Untyped): Promise<Untyped> {
    await client.connect();
    onTestFinished(() => client.disconnect());
    return client;
  }
  const admin = await connected(kafka.admin());
  const producer = await connected(kafka.producer());
  await admin.createTopics({ topics: [{ topic: "checkout" }, { topic: "placed" }], waitForLeaders: false });
  const lengthOf = async (topic: string): Promise<number> => sumOf(await admin.fetchTopicOffsets(topic));
  return {
    publish: (orders, idPrefix) =>
      producer.send({ topic: "checkout", messages: orders.map((order) => ({ value: eventOf(order, idPrefix) })) }),
    isDrained: async () => {
      const [{ partitions }] = await admin.fetchOffsets({ groupId: "shop", topics: ["checkout"] });
      return sumOf(partitions) === (await lengthOf("checkout"));
    },
    placed: async () => {
      const orders = new Map<string, number>();
      const done = Promise.withResolvers<number[]>();
      let left = await lengthOf("placed");
      if (left === 0) return [];
      const eachMessage = ({ message }: Untyped): void => {
        orders.set(String(message.headers.id), orderIn(message.value));
        left -= 1;
        if (left === 0) done.resolve([...orders.values()]);
      };
      const consumer = await connected(kafka.consumer({ groupId: "judge", maxWaitTimeInMs: 200 }));
      await consumer.subscribe({ topics: ["placed"], fromBeginning: true });
      await consumer.run({ eachMessage });
      return done.promise;
    },
  };
}

/** A partition from which a group has read nothing has the offset -1. */
function sumOf(partitions: readonly { readonly offset: string }[]): number {
  return partitions.reduce((sum, { offset }) => sum + Math.max(0, Number(offset)), 0);
}
