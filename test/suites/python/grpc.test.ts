/** Node and Python call each other over gRPC, with the examples of python/README.md. */

import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { status } from "@grpc/grpc-js";
import { describe, expect, onTestFinished, test } from "vitest";
import { grpcClient, serveGrpc, withCode } from "../../support/enlist/grpc.ts";
import { sharedShops } from "../../support/enlist/shop.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import { refuse } from "../../node/enlist/recording.ts";
import { programOf } from "../../support/programs.ts";
import { isMissing } from "../../support/database-servers.ts";
import { pythonOrms } from "../../support/orms.ts";
import { examplesOf } from "../../support/manual/page.ts";
import { firstOutput } from "../../support/first-output.ts";
import * as manual from "../../support/manual/sections.ts";

const example = (words: string) => examplesOf(manual.pythonCalls).find((each) => each.includes(words))!;

describe.skipIf(isMissing("postgres"))("gRPC between languages", () => {
  const shops = sharedShops();
  const [ordersShop, stockShop] = [shops("orders"), shops("stock")];

  test("commits, aborts, conflicts and outages pass through both, whichever has begun", async () => {
    const [orders, stock] = [ordersShop(), stockShop()];
    const callee = orders.enlisted();
    const faults: (() => Promise<unknown>)[] = [];
    const inNode = await serveGrpc([callee.service.grpcInterceptor], (text) => callee.put(text).then(faults.shift()));
    const program = programOf(new URL("services/python_calls_page.py", import.meta.url), example).replaceAll(
      "orders:50051",
      inNode,
    );
    const PYTHONPATH = fileURLToPath(new URL("../../../python/src", import.meta.url));
    const env = { PYTHONPATH, DATABASE_URL: stock.url, NEMCON_URL: stock.coordinatorUrl, NEMCON_PARTICIPANT: "stock" };
    const [python] = await pythonOrms();
    const child = spawn(python, ["-B", "-c", program], { env, stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const inPython = (await firstOutput(child.stdout)).trim();
    const { service } = patchingHttp(() =>
      orders.enlisted({ ...orders.asCaller, services: { [`grpc://${inPython}`]: "stock" } }),
    );
    const { sell } = grpcClient(inPython);
    const conflict = () => callee.pool.query("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$");
    const outage = () => Promise.reject(withCode(status.UNAVAILABLE));

    await expect(service.transact(() => sell("aborted").then(refuse))).rejects.toThrow("no");
    faults.push(outage, conflict);
    expect(await service.transact(() => sell("down"))).toMatchObject({ reason: "NOT_JOINED", retryable: true });
    expect(await service.transact(() => sell("node"), { attempts: 2 })).toMatchObject({ value: "node" });
    faults.push(outage, conflict);
    expect([await sell("down"), await sell("python"), faults]).toEqual(["UNKNOWN", "python", []]);
    expect([await orders.items(), await stock.items()]).toEqual(["node,python", "node,python"]);
  });
});
