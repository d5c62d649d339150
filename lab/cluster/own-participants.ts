/** Participants that a user names instead of the banks: `--participant orders=orders.sql`, or `=orders.db`. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { withoutSecrets } from "../../runtime/base/text/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";

export interface OwnParticipant {
  readonly name: string;
  /** A .sql file with the schema, a database file, or the address of a database. */
  readonly file: string;
}

const NAME = /^[A-Za-z][\w-]{0,39}$/;

/** Parses one `NAME=FILE` for commander, which passes the earlier ones in `before`. @throws NemconError USAGE */
export function ownParticipant(text: string, before: readonly OwnParticipant[] = []): OwnParticipant[] {
  const [name = "", ...rest] = text.split("=");
  const file = rest.join("=");
  if (!NAME.test(name) || file === "")
    throw usage(`--participant takes NAME=FILE, such as orders=orders.sql, and not "${withoutSecrets(text)}".`);
  if (before.some((each) => each.name === name)) throw usage(`There are two participants called ${name}.`);
  if (isUrl(file)) return [...before, { name, file }];
  if (!existsSync(file)) throw usage(`There is no file ${withoutSecrets(file)} for the participant ${name}.`);
  return [...before, { name, file: resolve(file) }];
}

export const isSchema = ({ file }: OwnParticipant): boolean => !isUrl(file) && /\.sql$/i.test(file);

/** An existing database is served where it is; one that is created from a schema is kept with the cluster's data. */
export function databaseOf(own: OwnParticipant, directory: string): string {
  return isSchema(own) ? join(directory, `${own.name}.db`) : own.file;
}
