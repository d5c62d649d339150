/** A topic in a simulated cluster, and relays to a scripted receiver that has an inbox. */

import { expect, onTestFinished } from "vitest";
import type { Operation, ReceivedMessage } from "../../../node/client/index.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";
import { carry, type Answer, type RelayClient, type Target } from "../../../sidecar/relay/index.ts";
import type { CarryOptions } from "../../../sidecar/relay/options.ts";
import { ALL_LANES } from "../../../runtime/base/values/index.ts";
import { source } from "./messages.ts";

export const accepted = { kind: "accepted" } as const;
export const threw = { kind: "unavailable", why: "500", mayBeMessage: true } as const;
export const MINUTE_MS = 60_000;
export const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

const place = { topic: "orders", consumer: "relay" };
const caller = { leftMs: 10_000, signal: null };

export async function openTopic(lanes = 1) {
  const cluster = await simulatedCluster({ participants: { shop: "CREATE TABLE t(n INTEGER)" } });
  onTestFinished(() => cluster.close());
  const client = cluster.client as unknown as RelayClient;
  const submit = (...operations: Operation[]) =>
    cluster.until(client.submit({ branches: [{ participant: "shop", operations }] }));
  const commit = async (...operations: Operation[]) =>
    expect(await submit(...operations)).toMatchObject({ kind: "committed" });
  await commit({ take: { ...place, lane: 0, lanes, after: 0, through: 0 } });

  const receiver = {
    answer: (_message: ReceivedMessage): Answer => accepted,
    takesMs: (_message: ReceivedMessage) => 50,
    requests: [] as number[],
    /** The key of each position that has had its effect, in the order of the effects. */
    effects: new Map<number, string>(),
    lanes: new Set<string>(),
    mostOpen: 0,
    overlaps: 0,
  };
  const open = new Set<ReceivedMessage>();
  const deliver: Target["deliver"] = async (message, lane, cut) => {
    receiver.lanes.add(`${lane.lane} of ${lane.lanes}`);
    const { key, position } = message;
    if (key !== "" && open.values().some((other) => other.key === key)) receiver.overlaps += 1;
    receiver.requests.push(position);
    receiver.mostOpen = Math.max(receiver.mostOpen, open.add(message).size);
    await new Promise<void>((resolve) => client.time.after(receiver.takesMs(message), resolve));
    open.delete(message);
    const answer = receiver.effects.has(position) ? accepted : receiver.answer(message);
    if (answer.kind === "accepted") receiver.effects.set(position, key);
    return cut.aborted ? threw : answer;
  };
  const target = {
    address: "there",
    hidden: null,
    most: 20,
    deliver,
    check: async () => accepted,
    close: async () => {},
  };

  return {
    cluster,
    client,
    receiver,
    submit,
    effects: () => [...receiver.effects.keys()],
    async send(keys: readonly string[], body: unknown = 1) {
      const each = typeof body === "string" ? 10 : 500;
      for (let at = 0; at < keys.length; at += each)
        await commit(...keys.slice(at, at + each).map((key) => ({ message: { topic: "orders", key, body } })));
    },
    start(options: Partial<CarryOptions> = {}, own = deliver) {
      const notes: string[] = [];
      const [stopping, cutting] = [new AbortController(), new AbortController()];
      onTestFinished(() => stopping.abort());
      const usual = { source, consumer: "relay", attempts: 3, atOnce: 8, signal: stopping.signal, cut: cutting.signal };
      const ended = carry(
        client,
        { ...target, deliver: own },
        { ...usual, note: (text) => void notes.push(text), ...options },
      );
      ended.catch(() => undefined);
      return { notes, ended, cut: () => cutting.abort(), stop: () => (stopping.abort(), cluster.until(ended)) };
    },
    status: async () => (await cluster.until(client.messages.topics(caller, "shop", "orders")))[0]!.consumers[0]!,
    parked: async () =>
      (await cluster.until(client.messages.parked(caller, "shop", "orders", "relay"))).map(({ position }) => position),
    park: (position: number) =>
      commit({ fail: { ...place, lane: ALL_LANES, lanes: 1, after: 0, position, reason: "manually", attempts: 1 } }),
    skip: (through: number) => commit({ take: { ...place, lane: ALL_LANES, lanes: 1, after: 0, through } }),
    retry: (position: number) => commit({ parked: { ...place, position, state: "again" } }),
    drop: (position: number) => commit({ parked: { ...place, position, state: "done" } }),
    expectKeyOrder() {
      const byKey = Map.groupBy(receiver.effects.keys(), (position) => receiver.effects.get(position) || position);
      for (const positions of byKey.values()) expect(positions).toEqual(positions.toSorted((a, b) => a - b));
      expect(receiver.overlaps).toBe(0);
    },
  };
}
