/** Checks that a service's copy of a package has the private members that the files of this folder describe. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { propertyOf } from "../properties.ts";
import { warnOnce } from "../warnings.ts";

/** test/suites/node/versions.ts tries each oldest version. The newest ones are those of test/node/enlist/packages/. */
export const TESTED_VERSIONS = {
  "@prisma/adapter-mariadb": { oldest: "7.10.0", newest: "7.10.1" },
  "@prisma/adapter-pg": { oldest: "7.0.0", newest: "7.10.1" },
  knex: { oldest: "3.0.1", newest: "3.3.0" },
  mariadb: { oldest: "3.4.5", newest: "3.5.6" },
  mysql2: { oldest: "3.12.0", newest: "3.27.0" },
  pg: { oldest: "8.11.3", newest: "8.23.1" },
  sequelize: { oldest: "6.35.0", newest: "6.37.8" },
  typeorm: { oldest: "0.3.20", newest: "1.1.4" },
} as const;

type PackageName = keyof typeof TESTED_VERSIONS;
/** By path, such as `pool.acquire`. */
type Members = Readonly<Record<string, "function" | "object" | "string">>;

export function memberAt(object: unknown, path: string): unknown {
  return path.split(".").reduce(propertyOf, object);
}

/** @throws NemconError INVALID_REQUEST, which names the tested versions */
export function checkMembers(name: PackageName, object: unknown, members: Members): void {
  for (const [path, type] of Object.entries(members))
    if (typeof (memberAt(object, path) ?? undefined) !== type)
      throw new NemconError("INVALID_REQUEST", untested(name, `lacks ${path}, which nemcon needs`));
}

/** For a member that only finds a service's mistakes. Correct code commits correctly without it. */
export function warnOfUntested(name: PackageName, lostCheck: string): void {
  warnOnce("NEMCON_UNTESTED_PACKAGE", untested(name, `does not let nemcon notice ${lostCheck}`));
}

/** @returns the object at `path`, through which a transaction sends its statements by one of `methods` */
export function senderAt(name: PackageName, transaction: unknown, path: string, ...methods: string[]): unknown {
  const sender = memberAt(transaction, path);
  if (!methods.some((method) => typeof propertyOf(sender, method) === "function"))
    warnOfUntested(name, "a COMMIT or ROLLBACK in joined work");
  return sender;
}

function untested(name: PackageName, problem: string): string {
  const { oldest, newest } = TESTED_VERSIONS[name];
  return `This version of ${name} ${problem}. The tested versions are ${oldest} to ${newest}.`;
}
