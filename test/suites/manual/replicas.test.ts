/** The examples of the section on replicas run as they stand. */

import { expect, onTestFinished, test } from "vitest";
import { startServer } from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { Terminal } from "../../support/manual/terminal.ts";
import * as manual from "../../support/manual/sections.ts";

test("replicas start in one directory, are listed, and their journal moves out", async () => {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  for (const database of ["nemcon", "orders"]) await postgres.create(database, "SELECT 1");
  const [terminal, page] = [new Terminal(), pageOf(manual.replicas)];
  const address = `export NEMCON_COORDINATOR=127.0.0.1:7410 PG=postgres://postgres@127.0.0.1:${postgres.port}\n`;
  const script = `${address}${page("--journal database")}
    until nemcon tx submit --on orders "SELECT 1" 2>&1; do sleep 0.5; done
    until [ $(nemcon members | grep -c active) = 2 ]; do sleep 0.5; done
    ${page("nemcon members")}
    printf '#!/bin/sh\\nexec sleep 600' > lead; chmod +x lead
    ${page("nemcon lock").trim()} &
    until ${page("/v1/locks").trim()} | grep '"token":[1-9]'; do :; done
    kill $!; wait $! || true
    kill $(jobs -p); wait
    ${page("move-out")}`;
  const output = await terminal.run(script);
  expect(output).toMatch(
    /coordinator-2 +coordinator +up .* active[^]*orders +participant +up[^]*"lock":"leader"[^]*is in data\/orders now/,
  );
});
