/** The puppets of SQLAlchemy and Django. */

import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { startPuppet, type Puppet } from "../../../contract/puppet.ts";
import { pythonOrms } from "../../../support/orms.ts";

export const ORMS = ["sqlalchemy", "django"] as const;

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

export async function pythonPuppet(
  orm: (typeof ORMS)[number],
  database: string,
  participant: string | undefined,
  coordinatorUrl: string,
): Promise<Puppet> {
  return startPuppet([...(await pythonOrms()), "-B", pathOf(`with_${orm}.py`), database, "{}"], tmpdir(), {
    PYTHONPATH: pathOf("../../../../python/src"),
    NEMCON_URL: coordinatorUrl,
    NEMCON_PARTICIPANT: participant,
  });
}
