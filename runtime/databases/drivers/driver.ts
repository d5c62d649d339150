/** Drivers are optional dependencies: only users of a database install its driver. */

import { NemconError } from "../../base/errors/index.ts";

/** How long the server may take to accept a connection, in milliseconds. */
export const CONNECT_MS = 5_000;

/** @throws NemconError DATABASE_UNUSABLE if the package is missing */
export async function loadDriver<Driver>(name: string, load: () => Promise<Driver>): Promise<Driver> {
  try {
    return await load();
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== "ERR_MODULE_NOT_FOUND" && code !== "MODULE_NOT_FOUND") throw cause;
    const message = `This database needs the driver ${name}, which is not installed. Run npm install ${name} where nemcon is installed, with --global if nemcon is global.`;
    throw new NemconError("DATABASE_UNUSABLE", message, { cause });
  }
}

/** The peer range admits such a driver, since a service that only calls nemcon may have it for its own use. */
export function driverTooOld(name: string, oldest: string): NemconError {
  return new NemconError(
    "DATABASE_UNUSABLE",
    `This database needs the driver ${name} ${oldest} or newer, and the installed one is older. Run npm install ${name}@${Number.parseInt(oldest, 10)} where nemcon is installed.`,
  );
}

export function noTls(): NemconError {
  const message =
    "The database's address demands TLS, and the server has none. Enable TLS on the server, or remove the TLS parameter from the address (docs/use/databases.md).";
  return new NemconError("DATABASE_UNUSABLE", message);
}

/** @param authority the parameter that names one @param trusting the parameter that takes any certificate */
export function untrusted(why: string, authority: string, trusting: string): NemconError {
  return new NemconError(
    "DATABASE_UNUSABLE",
    `The database server's certificate is not trusted: ${why}. Name its authority in the address with ${authority}, and the host as the certificate does; or accept any certificate with ${trusting} (docs/use/databases.md).`,
  );
}

/** The server is there, and does not let the node in. */
export function refusedByServer(
  why: string,
  advice = "Correct user, password and database in the address, or the user's rights",
): NemconError {
  return new NemconError(
    "DATABASE_UNUSABLE",
    `The database server refuses nemcon: ${why}. ${advice} (docs/use/databases.md).`,
  );
}
