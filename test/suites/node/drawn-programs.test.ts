/** `enlist` under programs that combine Node's usual libraries. */

import { cpSync, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { describe } from "vitest";
import { openShop } from "../../contract/caller-shop.ts";
import { testDrawnPrograms } from "../../contract/drawn-programs.ts";
import { isMissing } from "../../support/database-servers.ts";
import { nodeOrms } from "../../support/orms.ts";
import { shared } from "../../support/shared.ts";

async function build(folder: string) {
  const program = join(folder, "drawn.mts");
  mkdirSync(folder);
  cpSync(new URL(`services/${basename(program)}`, import.meta.url), program);
  return [...(await nodeOrms(folder)), program] as const;
}

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  const shop = shared("drawn-node", () => openShop(build, "postgres"));
  testDrawnPrograms(shop, {
    call: { ordinary: ["fetch", "axios"], others: ["a fetch from before enlist"] },
    task: {
      ordinary: ["none", "Promise.all", "setImmediate", "an emitter", "bound jobs in a shared queue"],
      others: [],
    },
    connection: { ordinary: ["the pool", "a local transaction of Kysely"], others: ["a second pool"] },
    result: { ordinary: ["a bigint, a date and a map"], others: ["a driver's result"] },
    endings: ["500", "rollback-only"],
  });
});
