/** Looks at the database servers of the user's own participants, before `nemcon dev` starts anything. */

import { examineDatabase } from "../../participant/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { STANDBYS_FIRST } from "../../runtime/base/text/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import { configFor } from "../doctor/database.ts";
import type { OwnParticipant } from "../../lab/cluster/own-participants.ts";

const LIFT = "ALTER SYSTEM SET max_prepared_transactions = 1024";

/**
 * @returns more arguments for the coordinators
 * @throws NemconError if a participant would not start
 */
export async function examineServers(own: readonly OwnParticipant[], note: (text: string) => void): Promise<string[]> {
  const unable: string[] = [];
  const examine = async ({ name, file }: OwnParticipant): Promise<void> => {
    const { findings, cannotPrepare, unreachable } = await examineDatabase(configFor(file));
    const failures = findings.filter(({ verdict }) => verdict === "failed").map(({ detail }) => detail);
    if (failures.length > 0) throw new NemconError("DATABASE_UNUSABLE", failures.join(" "));
    if (unreachable !== null) note(`${name} waits for its database. ${unreachable}`);
    if (cannotPrepare !== null) unable.push(name);
    for (const { verdict, detail } of findings)
      if (verdict === "warning" && detail !== cannotPrepare) note(`${name}: ${detail}`);
  };
  for (const each of own.filter(({ file }) => isUrl(file)))
    await examine(each).catch((error: unknown) => {
      throw NemconError.is(error) ? new NemconError(error.reason, `${each.name}: ${error.message}`) : error;
    });
  if (unable.length === 0) return [];
  note(
    unable.length === 1
      ? `${unable.join()} has a PostgreSQL without prepared transactions, so the default protocol is 2pc, in which that database commits last. For the other protocols run ${LIFT} there, and restart it. ${STANDBYS_FIRST}`
      : `${unable.join(" and ")} have a PostgreSQL without prepared transactions, and a transaction can include only one of them. To remove this limit, run ${LIFT} on their servers, and restart the servers. ${STANDBYS_FIRST}`,
  );
  return process.env["NEMCON_PROTOCOL_DEFAULT"] === undefined ? ["--protocol-default", "2pc"] : [];
}
