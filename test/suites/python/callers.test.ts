/** The package as the caller who begins transactions. CI runs the cases with Django, and also draws programs for FastAPI. */

import { fileURLToPath } from "node:url";
import { describe } from "vitest";
import { openShop, type BuildCaller } from "../../contract/caller-shop.ts";
import { testCallers } from "../../contract/callers.ts";
import { testDrawnPrograms } from "../../contract/drawn-programs.ts";
import { byTier, inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { pythonOrms } from "../../support/orms.ts";
import { shared } from "../../support/shared.ts";

const THREADS = ["none", "threads", "an executor", "asyncio's threads"];
const STACKS = [
  ["django", "postgres", THREADS],
  ["fastapi", "postgres", ["none", "gather", "a task group"]],
  ["flask", "mysql", THREADS],
] as const;
const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

for (const [stack, kind, tasks] of STACKS.slice(0, byTier({ quick: 1, ci: 2, soak: 3 })))
  describe.skipIf(isMissing(kind))(`${stack} on ${kind}`, () => {
    const build: BuildCaller = async () => [
      "env",
      `PYTHONPATH=${pathOf("../../../python/src")}`,
      ...(await pythonOrms()),
      "-B",
      pathOf(`callers/with_${stack}.py`),
    ];
    const shop =
      inSoak || stack === "django"
        ? testCallers(build, kind, {
            likeRuns: 2,
            takesPaths: true,
            misconfigured: byTier({ quick: 4, ci: 4, soak: 6 }),
          })
        : shared(`drawn-${stack}`, () => openShop(build, kind));

    testDrawnPrograms(shop, {
      call: { ordinary: ["requests", "httpx"], others: ["aiohttp"] },
      task: { ordinary: tasks, others: [] },
      connection: { ordinary: ["SQL", "a model"], others: ["a second pool"] },
      result: { ordinary: ["a dictionary", "a tuple"], others: ["a date"] },
      endings: ["rollback-only", "a response"],
    });
  });
