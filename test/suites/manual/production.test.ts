/** The services of the start page for Node take the steps of the page on production as they stand, and keep their data. */

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { setStandbys } from "../../support/databases/standbys.ts";
import { hasManyLoopbacks } from "../../support/deployment/containers.ts";
import { managedWithStandby, restartWith, upgrade } from "./managed-postgres.ts";
import { examplesOf, pageOf, textOf, withChanges } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const startPage = (words: string): string => examplesOf("docs/start/node.md").find((each) => each.includes(words))!;
const onPostgres = (name: string): string => withChanges(startPage(`// ${name}.mts`), startPage(`/${name}\``));

test.skipIf(!hasManyLoopbacks)(
  "without a superuser, beside a standby: two processes with TLS, alerts, a restore, a promotion, and the later changes",
  async () => {
    const { postgres, standby } = await managedWithStandby();
    const [, setting = "", value = ""] = /^Set `(\w+)` to (\d+)/m.exec(textOf(manual.production)) ?? [];
    for (const server of [standby, postgres]) await restartWith(server, setting, value);
    const programs = String(await postgres.sql("", "SELECT setting FROM pg_config WHERE name = 'BINDIR'"));
    const terminal = new Terminal();
    const [ordersPort, stockPort, prometheusPort, proxyPort] = await freePorts(4);
    terminal.replaced.set("127.0.0.1:8080", `127.0.0.1:${proxyPort}`);
    terminal.replaced.set("127.0.0.1:3000", `127.0.0.1:${ordersPort}`).set("listen(3000", `listen(${ordersPort}`);
    terminal.replaced.set("127.0.0.1:3001", `127.0.0.1:${stockPort}`).set("listen(3001", `listen(${stockPort}`);
    const order = (id: string) => terminal.until(`curl -X POST "http://127.0.0.1:3000/orders/1?id=${id}"`, "Placed.");
    const startService = (name: string): string => `PG=postgres://${name}@$DB node ${name}.mts &\n${name}=$!\n`;
    const stop = (signal: string, pids: string) => terminal.run(`kill -${signal} ${pids}; wait ${pids} || true`);

    await terminal.run(`ln -s ${root}node_modules/pg node_modules/pg; cp ${root}docs/prometheus-rules.yaml .
    export PATH=${programs}:$PATH DB=127.0.0.1:${postgres.port} PG=postgres://admin:admin@127.0.0.1:${postgres.port} NEMCON_LISTEN=127.0.0.1:7410`);
    const page = pageOf(manual.production);
    const doctor = page("nemcon doctor");
    await terminal.run(page("CREATE DATABASE"));
    expect(await terminal.run(doctor)).toMatch(/^ok +connections .* keeps 8 at rest, and may take 66 /m);
    expect(await terminal.run(page("pg_read_all_stats") + doctor)).not.toContain("standby");
    const withRoles = (text: string) => text.replaceAll("$PG/orders", "$ORDERS").replaceAll("$PG/stock", "$STOCK");
    const [serve] = /^nemcon serve .*/m.exec(startPage("nemcon serve orders=$PG"))!;
    await terminal.run(withRoles(`${startPage("CREATE DATABASE").replace(/.*/, "")}${serve}\nfirst=$!`));
    await postgres.sql("stock", "UPDATE stock SET free = 100");
    for (const name of ["stock", "orders"]) await terminal.save(onPostgres(name));
    const startServices = startService("stock") + startService("orders");
    await terminal.run(startServices);
    await order("before-production");
    const listed = await terminal.run("nemcon tx list --state committed --coordinator 127.0.0.1:7410");
    const [earlier] = /coordinator\.\S+/.exec(listed)!;
    await stop("TERM", "$orders $first");

    await terminal.run(
      `${page("nemcon certificates")}mkdir -p second/certs; cp certs/{authority.pem,serve.*} second/certs`,
    );
    const starts = {
      first: `${page("--listen 10.0.0.1")}first=$!`,
      second: `cd second\n${page("--listen 10.0.0.2")}second=$!; cd ..`,
    };
    await terminal.run(starts.first);
    await terminal.run(starts.second);
    const asShop = page("shop.pem");
    await terminal.run(asShop);
    await terminal.save(onPostgres("orders").replace(/^const client = .*\n/m, page("connect(")));
    await terminal.run(startService("orders"));
    // This application's order needs the sidecar's certificate. test/system/all-stacks.test.ts has real ones.
    const insert = JSON.stringify({ branches: [{ participant: "orders", operations: [{ sql: "SELECT 1" }] }] });
    await terminal.save(`#!/bin/sh\nexec curl --silent $NEMCON_URL/v1/transactions --json '${insert}'\n`, "bin/serve");
    expect(await terminal.run(page("nemcon sidecar"))).toContain('"committed"');
    await terminal.run(page("ALTER ROLE journal"));
    for (const [name, start] of Object.entries(starts)) {
      await stop("KILL", `$${name}`);
      await order(`without-${name}`);
      await terminal.run(start);
    }
    expect(await terminal.run(page("nemcon members"))).toMatch(/orders +participant +up[^]*stock +participant +up/);
    await terminal.until(`nemcon tx show ${earlier} --coordinator 10.0.0.2:7410`, "committed");
    await terminal.run("nemcon operator locks orders --at 10.0.0.2:7410");

    await terminal.save(page("# prometheus.yml"));
    const prometheus = `127.0.0.1:${prometheusPort}`;
    await terminal.run(
      `prometheus --config.file prometheus.yml --storage.tsdb.path metrics --web.listen-address ${prometheus} 2> prometheus.log &`,
    );
    const shows = (query: string, words: string) =>
      terminal.until(`promtool query instant http://${prometheus} '${query}'`, words);
    await shows("sum(nemcon_journal_store_up)", "=> 2 ");
    await shows("sum(nemcon_database_up)", "=> 2 ");
    await shows("min(nemcon_peer_up)", "=> 1 ");
    await terminal.until(`curl http://${prometheus}/api/v1/rules`, "NemconServerDown");

    await terminal.run(asShop + page("pg_dump"));
    await order("after-backup");
    await stop("TERM", "$first $second");
    expect((await terminal.run(page("--restore"))).match(/"restoredAt"/g)).toHaveLength(4);
    await terminal.run(starts.first);
    await terminal.run(starts.second);
    // The backup has the key of the first of these orders, which therefore takes no second lamp.
    for (const id of ["without-first", "after-restore"]) await order(id);
    await terminal.until(page("in-doubt").trim(), "No transaction waits");
    await stop("KILL", "$first");
    await order("last");
    expect(await postgres.sql("orders", "SELECT count(*) FROM orders")).toEqual([["6"]]);
    await expect.poll(() => postgres.sql("stock", "SELECT free FROM stock")).toEqual([["94"]]);

    const prepared = page("pg_prepared_xacts").trim();
    await stop("TERM", "$orders $stock");
    await terminal.until(prepared, "0\n");
    await stop("TERM", "$second");
    await standby.sql("", "SELECT pg_promote()");
    for (const [database, table] of Object.entries({ orders: "orders", stock: "stock", journal: "nemcon.log" })) {
      const rows = `SELECT md5(each::text) FROM ${table} each ORDER BY 1`;
      expect(await standby.sql(database, rows)).toEqual(await postgres.sql(database, rows));
    }
    await setStandbys(postgres, "");
    await upgrade(postgres, programs);
    await terminal.run(doctor + startServices);
    const ofUnit = /^ExecStart=(.*)/m.exec(readFileSync(`${root}deploy/nemcon-serve.service`, "utf8"))![1];
    await terminal.run(`ADDRESS=10.0.0.1:7410\n${ofUnit}\nfirst=$!`);
    for (const id of ["last", "upgraded"]) await order(id);
    expect(await postgres.sql("stock", "SELECT free FROM stock")).toEqual([["93"]]);

    await stop("TERM", "$orders $stock $first");
    for (const start of Object.values(starts)) await terminal.run(start.replace("stock=$STOCK ", ""));
    await terminal.run(page("operator retire"));
    await postgres.sql("", "DROP DATABASE stock");

    const branches = [{ participant: "orders", operations: [{ message: { topic: "placed", body: "unread" } }] }];
    const tls = "--cacert certs/authority.pem --cert certs/shop.pem --key certs/shop.key";
    await terminal.until(
      `curl ${tls} https://10.0.0.1:7410/v1/transactions --json '${JSON.stringify({ branches })}'`,
      "committed",
    );
    await terminal.until(`${page("nemcon messages")}cat placed.jsonl`, "unread");
    await terminal.until(prepared, "0\n");
    await stop("TERM", "$first $second");
    await terminal.run(page("DROP SCHEMA"));
    expect(await postgres.sql("orders", "SELECT count(*), to_regnamespace('nemcon') FROM orders")).toEqual([
      ["7", "null"],
    ]);
  },
);
