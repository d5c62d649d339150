/** Transfers by calls to two services (service.ts), one after the other, with the same `fetch` in every way. */

import { randomUUID } from "node:crypto";
import type { Pool } from "pg";
import { connect } from "../../../client/index.ts";
import { enlist } from "../../../orm/index.ts";
import type { OneShot } from "../../index.ts";
import type { ServiceCall } from "../databases/service.ts";
import type { Way } from "../ways/way.ts";
import { wayBy, type TransferOutcome } from "./client-ways.ts";

interface Call {
  readonly participant: string;
  readonly origin: string;
  readonly init: RequestInit;
}

/** An unknown outcome makes a run invalid, and on a busy machine 128 transfers at once can outlast the default timeout. */
const PATIENT = { defaultTimeoutMs: 45_000 };

type Transfer = (calls: readonly Call[]) => Promise<TransferOutcome>;

/**
 * @param name `local`, `raw`, or the address of the coordinator that gives tickets
 * @param origins by participant: the address of its service
 * @param path of the calls with a ticket
 * @param isKeyed whether each transaction has an idempotency key
 */
export function serviceWay(
  name: string,
  origins: Readonly<Record<string, string>>,
  path: string,
  isKeyed = false,
): Way {
  const transfer =
    name === "local" ? commitLocally : name === "raw" ? commitManually : withTickets(name, path, isKeyed);
  return wayOver(origins, transfer);
}

/**
 * The README's way: an enlisted caller names the services, and calls them with the plain `fetch`. It runs no statement of
 * its own, so that the work equals that of the other ways. `enlist` patches `fetch` for the whole process.
 *
 * @param pool of the first participant's database
 */
export function enlistedCallerWay(address: string, origins: Readonly<Record<string, string>>, pool: Pool): Way {
  const services = Object.fromEntries(Object.entries(origins).map(([participant, origin]) => [origin, participant]));
  const caller = enlist(pool, { client: connect(address, PATIENT), participant: Object.keys(origins)[0], services });
  return wayOver(origins, (calls) =>
    caller.transact(async () => {
      for (const call of calls) await post(call, "/local");
    }, ticketsFor(calls)),
  );
}

function ticketsFor(calls: readonly Call[]): { tickets: string[] } {
  return { tickets: calls.map(({ participant }) => participant) };
}

function wayOver(origins: Readonly<Record<string, string>>, transfer: Transfer): Way {
  const callsOf = ({ number, branches }: OneShot): Call[] =>
    branches.map(({ participant, operations: [operation] }) => {
      const [cents = 0, account = 0] = Object.values(operation?.parameters ?? []).map(Number);
      const body = JSON.stringify({ number, cents, account } satisfies ServiceCall);
      return { participant, origin: origins[participant] ?? "", init: { method: "POST", body } };
    });
  return wayBy((job) => transfer(callsOf(job)));
}

async function post({ origin, init }: Call, path: string): Promise<void> {
  const response = await fetch(origin + path, init);
  if (!response.ok) throw new Error(await response.text());
}

async function commitLocally(calls: readonly Call[]): Promise<TransferOutcome> {
  for (const call of calls) await post(call, "/local");
  return { kind: "committed" };
}

/** Each service prepares in the call that does its work, and both commit at once. No decision is stored. */
async function commitManually(calls: readonly Call[]): Promise<TransferOutcome> {
  for (const call of calls) await post(call, "/prepare");
  await Promise.all(calls.map((call) => post(call, "/commit")));
  return { kind: "committed" };
}

function withTickets(address: string, path: string, isKeyed: boolean): Transfer {
  const client = connect(address, PATIENT);
  return (calls) => {
    const options = { ...ticketsFor(calls), ...(isKeyed && { key: randomUUID(), keyAt: calls[0]?.participant ?? "" }) };
    return client.transact(async (tx) => {
      for (const { participant, origin, init } of calls)
        await tx.on(participant).fetch(origin + path, init, { probe: false });
    }, options);
  };
}
