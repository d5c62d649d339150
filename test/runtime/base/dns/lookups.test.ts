/** A dead host's name must not occupy the threads that all lookups of a process share. */

import dns from "node:dns";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { grpcDial } from "../../../../node/client/connection/connection.ts";
import { examineDatabase } from "../../../../participant/index.ts";
import { GrpcConnection } from "../../../../participant/resources/application/grpc.ts";
import { loadConfig } from "../../../../runtime/host/config/index.ts";
import { lookUpHost } from "../../../../runtime/base/dns/index.ts";
import { OperatorStub } from "../../../../runtime/net/grpc/index.ts";
import { connectLink } from "../../../../runtime/net/link/connect.ts";
import { ownMachine } from "../../../../runtime/net/index.ts";

type Answer = (error: Error | null, addresses?: dns.LookupAddress[]) => void;

const silence = Object.assign(new Error("getaddrinfo EAI_AGAIN"), { code: "EAI_AGAIN" });
const loopback = [{ address: "127.0.0.1", family: 4 }];

/** A process can't choose the C library's resolver. test/containers has a real one that never answers. */
function replaceLookups(onLookup: (host: string, answer: Answer) => void): void {
  const lookup = (host: string, _options: unknown, answer: Answer): void => onLookup(host, answer);
  vi.spyOn(dns, "lookup").mockImplementation(lookup as never);
  vi.spyOn(dns.promises, "lookup").mockImplementation(promisify(lookup) as never);
  vi.spyOn(dns.promises, "resolveTxt").mockRejectedValue(silence);
  onTestFinished(() => void vi.restoreAllMocks());
}

const address = "gone.test:7410";
const { signal } = new AbortController();
const examine = (database: string) => () =>
  examineDatabase(
    loadConfig("participant", {
      file: null,
      environment: {},
      flags: { node: "a", database, directory: "unused", coordinators: "127.0.0.1:1" },
    }),
  );

test.for(
  Object.entries<() => Promise<unknown>>({
    "a client": () => grpcDial(ownMachine)(address, signal),
    "a link": () => connectLink(address),
    "a call between nodes": () => {
      const stub = new OperatorStub(address, ownMachine);
      return new Promise((resolve) => void stub.listInDoubt({}, resolve)).finally(() => stub.close());
    },
    "an application's participant": () => {
      const connection = new GrpcConnection(`grpc://${address}`);
      return connection.request("branches", null, z.unknown(), signal).finally(() => connection.close());
    },
    PostgreSQL: examine(`postgres://app@${address}/a?sslmode=disable`),
    MariaDB: examine(`mariadb://app@${address}/a?ssl-mode=DISABLED`),
  }),
)("connections of %s share one lookup of a name", async ([, connect]) => {
  const open = new Set<Answer>();
  let most = 0;
  replaceLookups((_host, answer) => {
    most = Math.max(most, open.add(answer).size);
    void setImmediate().then(() => {
      open.delete(answer);
      return answer(silence);
    });
  });
  await Promise.allSettled([connect(), connect(), connect()]);
  expect(most).toBe(1);
});

test("names that have failed take turns, and no other name waits for them", async () => {
  const open = new Map<string, Answer>();
  replaceLookups((host, answer) => open.set(host, answer));
  const startAll = (...hosts: string[]): void => void Promise.allSettled(hosts.map((host) => lookUpHost(host)));
  const answerAll = async (error: Error | null): Promise<string[]> => {
    await setImmediate();
    const hosts = [...open.keys()].toSorted();
    for (const answer of open.values()) answer(error, loopback);
    open.clear();
    await setImmediate();
    return hosts;
  };
  startAll("a.test", "b.test");
  await answerAll(silence);
  startAll("a.test", "b.test", "live.test");
  expect(await answerAll(null)).toEqual(["a.test", "live.test"]);
  expect(await answerAll(null)).toEqual(["b.test"]);
  startAll("a.test", "b.test");
  expect(await answerAll(null), "names that are back").toEqual(["a.test", "b.test"]);
});
