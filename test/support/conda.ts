/** Programs that Debian does not have. `.ci/run` installs them from conda-forge, each into a folder of its own. */

import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";

/** Not in the clone, which the user that PostgreSQL runs as may not be able to read. Not under TMPDIR, which a soak changes. */
export const serversFolder = process.env["SERVERS"] ?? `/tmp/nemcon-servers-${userInfo().uid}`;

/** The folder with a package's programs; null: it is not installed. */
export function condaPrograms(
  name: "kubernetes-helm" | "litestream" | "mysql-client" | "mysql-server" | "mysql-server-9" | "postgresql",
): string | null {
  const folder = join(serversFolder, name, "bin");
  return existsSync(folder) ? folder : null;
}
