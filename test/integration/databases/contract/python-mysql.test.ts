/** The contract in SQLAlchemy and Django on MySQL. python/tests/test_mysql.py has what is about their drivers. */

import { tmpdir } from "node:os";
import { startPuppet } from "../../../contract/puppet.ts";
import { foreignPuppets } from "../../../contract/puppets/foreign.ts";
import { describeXa } from "../../../contract/xa.ts";
import { inSoak } from "../../../support/counts.ts";

const STACKS = [
  { stack: "sqlalchemy", usualLevel: "repeatable read", drivers: ["pymysql", "mysqldb"] },
  { stack: "django", usualLevel: "read committed", drivers: ["mysqldb", "pymysql"] },
] as const;

for (const { stack, usualLevel, drivers } of STACKS)
  for (const driver of drivers.slice(0, inSoak ? 2 : 1))
    describeXa(stack + driver, stack, usualLevel, async (url, level, { participant }, NEMCON_URL) => {
      const { command, env } = await foreignPuppets[stack]!(tmpdir());
      const address = `${url}?${new URLSearchParams({ driver, level }).toString()}`;
      return startPuppet([...command, address, "{}"], tmpdir(), {
        ...env,
        NEMCON_URL,
        NEMCON_PARTICIPANT: participant,
      });
    });
