/** Runs the examples for gRPC in docs/use/calls.md and node/enlist/README.md as they are written. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { compileFunction } from "node:vm";
import * as grpc from "@grpc/grpc-js";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";
import { bytesOf, grpcClient, SELL } from "../../support/enlist/grpc.ts";
import type { Untyped } from "../../support/enlist/servers.ts";
import { sharedShops } from "../../support/enlist/shop.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import { refuse } from "../../node/enlist/recording.ts";
import { isMissing } from "../../support/database-servers.ts";
import { installed, NPM_INSTALL } from "../../support/orms.ts";
import { supportPackages } from "../../support/queues.ts";
import { examplesOf } from "../../support/manual/page.ts";
import * as manual from "../../support/manual/sections.ts";

const PROTO = `syntax = "proto3"; package shop;
message Item { string id = 1; }
service Shop { rpc Sell (Item) returns (Item); }`;
/** An Item with the id "a", as protobuf encodes it. */
const ITEM = "\n\u0001a";

const example = (words: string) =>
  [manual.calls, manual.grpcServers].flatMap(examplesOf).find((each) => each.includes(words))!;

/** @param given the variables that the code uses @param result the variable to return */
function run(code: string, given: Readonly<Record<string, unknown>>, result: string): Promise<Untyped> {
  const body = `return (async () => { ${code}; return ${result}; })()`;
  return compileFunction(body, Object.keys(given))(...Object.values(given));
}

/** Its guard, its pipe and its handler's Observable each store a row. A pipe runs once for each argument. */
function nestModule(need: NodeJS.Require, source: Untyped): unknown {
  const { Controller, Module, UseGuards, UsePipes } = need("@nestjs/common");
  const put = (id: string): Promise<unknown> =>
    source.query("INSERT INTO item VALUES ($1) ON CONFLICT DO NOTHING", [id]);
  class Shop {
    sell(item: object) {
      return need("rxjs").defer(() => put("observable").then(() => item));
    }
  }
  const decorators = [
    need("@nestjs/microservices").GrpcMethod("Shop", "Sell"),
    UseGuards({ canActivate: () => put("guard").then(() => true) }),
    UsePipes({ transform: (item: object) => put("pipe").then(() => item) }),
  ];
  for (const decorate of decorators)
    decorate(Shop.prototype, "sell", Object.getOwnPropertyDescriptor(Shop.prototype, "sell"));
  Controller()(Shop);
  class AppModule {
    readonly name = "stock";
  }
  Module({ controllers: [Shop], providers: [{ provide: source.constructor, useValue: source }] })(AppModule);
  return AppModule;
}

describe.skipIf(isMissing("postgres"))("the page's caller", () => {
  const shops = sharedShops();
  const ordersShop = shops("orders");
  const stockShop = shops("stock");

  /** @returns the callee's rows after an abort, and after a commit */
  async function abortAndCommit(address: string, items: () => Promise<string>): Promise<string[]> {
    const { url, asCaller } = ordersShop();
    const pool = new Pool({ connectionString: url });
    onTestFinished(() => pool.end());
    const code = example("enlist(pool").replace("stock:50051", address);
    const service = await patchingHttp(() => run(code, { enlist, pool, client: asCaller.client }, "service"));
    const { sell } = grpcClient(address);
    await expect(service.transact(() => sell(ITEM).then(refuse))).rejects.toThrow(/^no$/);
    const afterAbort = await items();
    expect(await service.transact(() => sell(ITEM))).toMatchObject({ kind: "committed" });
    return [afterAbort, await items()];
  }

  test("decides for a server of grpc-js", async () => {
    const { enlisted, items } = stockShop();
    const { service, put } = enlisted();
    const server: grpc.Server = await run(example("new grpc.Server"), { grpc, service }, "server");
    onTestFinished(() => server.forceShutdown());
    const sell: grpc.handleUnaryCall<string, string> = (_, respond) =>
      void put("sold").then(() => respond(null, ITEM), respond);
    server.register(SELL, sell, bytesOf, String, "unary");
    const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
    expect(await abortAndCommit(`127.0.0.1:${port}`, items)).toEqual(["", "sold"]);
  });

  test("decides for the guards, pipes and Observables of NestJS", async () => {
    const kept = await installed(
      "nest",
      ["package.json", "package-lock.json"],
      NPM_INSTALL,
      join(supportPackages, "nest"),
    );
    const need = createRequire(join(kept, "package.json"));
    const { NestFactory } = need("@nestjs/core");
    const { Transport } = need("@nestjs/microservices");
    const { DataSource } = need("typeorm");
    const { url, items } = stockShop();
    const source = await new DataSource({ type: "postgres", url }).initialize();
    onTestFinished(() => source.destroy());
    const folder = mkdtempSync(join(tmpdir(), "nemcon-nest-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [port] = await freePorts(1);
    const options = { package: "shop", protoPath: join(folder, "shop.proto"), url: `127.0.0.1:${port}` };
    writeFileSync(options.protoPath, PROTO);
    need("@nestjs/common").Logger.overrideLogger(["error"]);
    const given = { NestFactory, Transport, DataSource, AppModule: nestModule(need, source), options, enlist };
    const app = await run(example("NestFactory"), given, "app");
    onTestFinished(() => app.close());
    expect(await abortAndCommit(options.url, items)).toEqual(["", "guard,observable,pipe"]);
  });
});
