/** The contract in SQLAlchemy and Django on MySQL. python/tests/test_mysql.py has what is about their drivers. */

import { describeXa } from "../../contract/xa.ts";
import { inSoak } from "../../support/counts.ts";
import { pythonPuppet } from "./puppets/start.ts";

const STACKS = [
  { stack: "sqlalchemy", usualLevel: "repeatable read", drivers: ["pymysql", "mysqldb"] },
  { stack: "django", usualLevel: "read committed", drivers: ["mysqldb", "pymysql"] },
] as const;

for (const { stack, usualLevel, drivers } of STACKS)
  for (const driver of drivers.slice(0, inSoak ? 2 : 1))
    describeXa(stack + driver, stack, usualLevel, (url, level, { participant }, coordinator) =>
      pythonPuppet(stack, `${url}?${new URLSearchParams({ driver, level }).toString()}`, participant, coordinator),
    );
