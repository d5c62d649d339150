/** What a JetStream stream has after messages came again, from several sources, or met an error. */

import { jetstreamManager, type JetStreamManager, type StreamConfig } from "@nats-io/jetstream";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import type { ReceivedMessage } from "../../../node/client/index.ts";
import { openTarget, type Target } from "../../../sidecar/relay/index.ts";
import { natsProgram, NatsServer } from "../../support/nats.ts";
import { LONG_NUMBERS, messageAt, onlyLane, signal, source } from "./messages.ts";

const program = natsProgram();
const HOUR_NS = 3_600e9;

describe.skipIf(program === null)("NATS", () => {
  let nats: NatsServer;
  let connection: NatsConnection;
  let manager: JetStreamManager;
  let streams = 0;

  beforeAll(async () => {
    nats = new NatsServer(program ?? "", (await freePorts(1))[0] ?? 0);
    await nats.start("max_payload: 20000");
    connection = await connect({ servers: nats.address });
    manager = await jetstreamManager(connection);
  });
  afterAll(async () => {
    await connection.close();
    await nats.close();
  });

  function open(url: string, from: Partial<Record<keyof typeof source, string>> = {}): Target {
    const target = openTarget(url, { source: { ...source, ...from } });
    onTestFinished(() => target.close());
    return target;
  }

  async function withStream(config: Partial<StreamConfig> = {}) {
    const name = `S${(streams += 1)}`;
    await manager.streams.add({ name, subjects: [`${name}.*`], storage: "memory", ...config });
    const subject = `${name}.orders`;
    /** A relay that has just started. */
    const relay = (from = {}, to = subject): Target => open(`nats://${nats.address}/${to}`, from);
    const stored = async (): Promise<unknown[]> => {
      const { state } = await manager.streams.info(name);
      const all = Array.from({ length: state.messages }, (_, at) =>
        manager.streams.getMessage(name, { seq: state.first_seq + at }),
      );
      return (await Promise.all(all)).map((message) => message?.json<{ data: unknown }>().data);
    };
    return { name, subject, relay, stored };
  }

  async function deliver(
    target: Target,
    positions: number[],
    more: Partial<ReceivedMessage> = {},
    lane: { lane: number; lanes: number } = onlyLane,
  ) {
    for (const position of positions)
      expect(await target.deliver(messageAt(position, more), lane, signal)).toEqual({ kind: "accepted" });
  }
  /** With another id the server sees no duplicate, as after its window. */
  const afterWindow = { transaction: "again" } as const;

  test("each source's messages are stored once, whichever source wrote last", async () => {
    const { relay, stored } = await withStream();
    await deliver(relay(), [1, 2, 3]);
    await deliver(relay({ participant: "shop2" }), [1, 2]);
    await deliver(relay({ topic: "refunds" }), [1]);
    await deliver(relay(), [2, 3, 4], afterWindow);
    expect(await stored()).toEqual([1, 2, 3, 1, 2, 1, 4]);
  });

  test("a position counts only in its lane, also when relays write at once", async () => {
    const { relay, stored } = await withStream();
    const [first, second] = [relay(), relay()];
    await deliver(first, [7], {}, { lane: 0, lanes: 3 });
    await Promise.all([
      deliver(first, [8, 9], {}, { lane: 0, lanes: 3 }),
      deliver(first, [1, 2, 3], {}, { lane: 1, lanes: 3 }),
      deliver(second, [4, 5, 6], {}, { lane: 2, lanes: 3 }),
    ]);
    await deliver(relay(), [2, 3], afterWindow, { lane: 1, lanes: 3 });
    expect((await stored()).map(String).toSorted().join("")).toBe("123456789");
  });

  test("a new database under an old name loses none of its first messages", async () => {
    const { relay, stored } = await withStream();
    await deliver(relay(), [1, 2, 3]);
    await deliver(relay(), [1, 2], { transaction: "new", committedAt: new Date(1) });
    await deliver(relay(), [1, 2], { ...afterWindow, committedAt: new Date(1) });
    expect(await stored()).toEqual([1, 2, 3, 1, 2]);
  });

  test.each([
    ["at positions that the stream has", [1, 2, 3, 4, 5], [4, 5]],
    ["between them, since its keys fall into other lanes", [1, 2, 3, 9], [6, 9]],
  ])("a database whose clock is behind loses no message %s", async (_where, first, second) => {
    const { relay, stored } = await withStream();
    await deliver(relay(), first, { committedAt: new Date(2_000) });
    await deliver(relay({ topic: "refunds" }), [7]);
    await deliver(relay(), [2, 3], { ...afterWindow, committedAt: new Date(2_000) });
    await deliver(relay(), second, { transaction: "new", committedAt: new Date(1_000) });
    expect(await stored()).toEqual([...first, 7, ...second]);
  });

  test("a message that the stream has removed is not stored again while the marks are there", async () => {
    const { relay, stored } = await withStream({ max_msgs: 2 });
    await deliver(relay(), [1, 2, 3]);
    await deliver(relay({ topic: "refunds" }), [7]);
    await deliver(relay({ topic: "refunds" }), [8], { committedAt: new Date(5) });
    await deliver(relay(), [2, 3], afterWindow);
    expect(await stored()).toEqual([7, 8]);
  });

  test("a message is stored once, also if the participant's clock was set back after it", async () => {
    const { relay, stored } = await withStream();
    const committedAt = new Date(2_000);
    await deliver(relay(), [1], { committedAt });
    await deliver(relay(), [2], { committedAt: new Date(1_000) });
    await deliver(relay(), [1], { ...afterWindow, committedAt });
    expect(await stored()).toEqual([1, 2]);
  });

  test("a parked message is stored once, and does not make the relay forget how far it has come", async () => {
    const { relay, stored } = await withStream();
    const parked = { lane: 1, lanes: 1 };
    await deliver(relay(), [3, 4]);
    await deliver(relay(), [2, 1], { wasParked: true }, parked);
    await deliver(relay(), [1], { ...afterWindow, wasParked: true }, parked);
    await deliver(relay(), [3, 4, 5], afterWindow);
    expect(await stored()).toEqual([3, 4, 2, 1, 5]);
  });

  test("a subject that version 0.3 wrote goes on, and its position counts for its source alone", async () => {
    const { subject, relay, stored } = await withStream();
    const head = headers();
    head.set("Nemcon-Position", "3");
    const event = { source: "/participants/shop/topics/orders", id: "3", time: new Date(0), data: 3 };
    await manager.jetstream().publish(subject, JSON.stringify(event), { headers: head });
    await deliver(relay({ participant: "shop2" }), [1]);
    await deliver(relay(), [2, 3, 4]);
    expect(await stored()).toEqual([3, 1, 4]);
  });

  test("a stream that has removed its messages recognizes them within its window", async () => {
    const { name, relay, stored } = await withStream({ duplicate_window: HOUR_NS });
    await deliver(relay(), [1, 2]);
    await manager.streams.purge(name);
    await deliver(relay(), [1, 2, 3]);
    expect(await stored()).toEqual([3]);
  });

  test("a message for two subjects of one stream is no duplicate, and keeps its digits", async () => {
    const { name, relay } = await withStream();
    for (const to of ["a", "b"]) await deliver(relay({}, `${name}.${to}`), [1], { json: LONG_NUMBERS });
    expect((await manager.streams.getMessage(name, { seq: 2 }))?.string()).toContain(LONG_NUMBERS);
  });

  test.each<[string, number, Partial<StreamConfig>]>([
    ["max_payload", 20_000, {}],
    ["max_msg_size", 5_000, { max_msg_size: 4_000 }],
    ["max_bytes", 5_000, { max_bytes: 4_000, discard: "new" }],
    ["max_bytes of a stream that discards old messages", 5_000, { max_bytes: 4_000, discard: "old" }],
  ])("a message over %s is refused, and the next one passes", async (_limit, bytes, config) => {
    const { relay, stored } = await withStream(config);
    const target = relay();
    const large = messageAt(1, { json: JSON.stringify("x".repeat(bytes)) });
    expect(await target.deliver(large, onlyLane, signal)).toMatchObject({ kind: "refused" });
    await deliver(target, [2]);
    expect(await stored()).toEqual([2]);
  });

  test("a full stream is waited for, and gets the message once it has room", async () => {
    const { name, relay, stored } = await withStream({ max_msgs: 1, discard: "new" });
    const target = relay();
    await deliver(target, [1]);
    expect(await target.deliver(messageAt(2), onlyLane, signal)).toMatchObject({ kind: "unavailable" });
    await manager.streams.purge(name);
    await deliver(target, [2]);
    expect(await stored()).toEqual([2]);
  });

  test.each<[string, (name: string) => Promise<unknown>, RegExp]>([
    ["a sealed stream", (name) => manager.streams.update(name, { sealed: true } as Partial<StreamConfig>), /sealed/],
    ["a missing stream", (name) => manager.streams.delete(name), /nats stream add/],
    ["a stranger's message", (name) => manager.jetstream().publish(`${name}.orders`, "hello"), /not a relay's/],
  ])("%s is waited for", async (_what, spoil, why) => {
    const { name, relay } = await withStream();
    await spoil(name);
    const answer = await relay().deliver(messageAt(1), onlyLane, signal);
    expect(answer).toEqual({ kind: "unavailable", why: expect.stringMatching(why) });
  });

  test("a relay that finds no server at its start waits for it", async () => {
    const late = new NatsServer(program ?? "", (await freePorts(1))[0] ?? 0);
    onTestFinished(() => late.close());
    const target = open(`nats://${late.address}`);
    expect(await target.check()).toEqual({ kind: "unavailable", why: expect.stringMatching(/connection refused/) });
    await late.start();
    expect(await target.check()).toMatchObject({ why: expect.stringMatching(/nats stream add/) });
  });
});
