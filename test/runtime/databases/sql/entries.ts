/** The statements that the readers of SQL in Node and in Python share. */

import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { mysql, postgres, sqlite, type Dialect } from "../../../../runtime/databases/sql/index.ts";

export const LISTS = ["reads", "locks", "writes", "overwrites"] as const;
type Entry = { sql: string; dialect?: Dialect["name"] } & Partial<Record<(typeof LISTS)[number], string[]>>;

export const entries = parse(
  readFileSync(new URL("../../../contract/statements.yaml", import.meta.url), "utf8"),
) as Entry[];
export const dialects = { postgres, sqlite, mysql: mysql() };
