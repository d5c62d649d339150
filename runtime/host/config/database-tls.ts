/** Keeps rows and passwords from travelling to another machine in plain text because an address says nothing about TLS. */

import { NemconError } from "../../base/errors/index.ts";
import { databaseKindOf, splitAddress } from "../../base/values/index.ts";
import { isLoopback } from "./address.ts";

const REMEDIES = {
  postgres: "sslmode=verify-full to the address, or sslmode=disable",
  mariadb: "ssl-mode=VERIFY_IDENTITY to the address, or ssl-mode=DISABLED",
} as const;
/** Every client's parameter for TLS has one of these in its name. The drivers' readers know what each means. */
const ABOUT_TLS = /ssl|tls|verifyServerCertificate/i;
const POSTGRES_VARIABLES = ["PGSSLMODE", "PGREQUIRESSL", "PGSSLROOTCERT", "PGSSLKEY"];

/** @param key of the configuration @throws NemconError ADDRESS_NOT_LOOPBACK */
export function checkDatabaseTls(key: string, address: string): void {
  const [kind, parts] = [databaseKindOf(address), splitAddress(address)];
  if ((kind !== "postgres" && kind !== "mariadb") || parts === null) return;
  const valueOf = (name: RegExp): string | undefined => parts.parameters.findLast(([each]) => name.test(each))?.[1];
  const variable = (name: string): string => (kind === "postgres" && process.env[name]) || "";
  if (valueOf(ABOUT_TLS) !== undefined || valueOf(/^(socket(Path)?|unix_socket|localSocket)$/i) !== undefined) return;
  if (POSTGRES_VARIABLES.some(variable)) return;
  const own = parts.hosts.map(({ host }) => host).join();
  const hosts = valueOf(/^hostaddr$/) ?? valueOf(/^host$/) ?? (own || variable("PGHOST"));
  const remote = hosts
    .split(",")
    .find((host) => host !== "" && !host.startsWith("/") && !isLoopback({ host, port: 0 }));
  if (remote !== undefined)
    throw new NemconError(
      "ADDRESS_NOT_LOOPBACK",
      `The ${key} is on another machine, ${remote}, and its address does not ask for TLS. Add ${REMEDIES[kind]} where something else protects the connection.`,
    );
}
