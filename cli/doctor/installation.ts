/** Checks of the installation: Node, the native module, the ports of `nemcon dev`. */

import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { troubleWithNode } from "../../runtime/base/errors/index.ts";
import { formatAddress, parseAddress } from "../../runtime/host/config/index.ts";
import { whyTaken } from "../../runtime/host/process/index.ts";
import { failed, ok, warning, type Check } from "./check.ts";

export function checkNode(version: string): Check {
  const trouble = troubleWithNode(version);
  return trouble === null ? ok("node", `${version} at ${process.execPath}`) : failed("node", trouble);
}

const probe = `
  const Database = require(process.argv[1]);
  const database = new Database(":memory:");
  process.stdout.write(database.prepare("select sqlite_version()").pluck().get());
`;

/** Runs in a child process, since a module that was built for another Node version may end the whole process. */
export function checkDatabaseModule(): Check {
  const name = "better-sqlite3";
  try {
    const path = createRequire(import.meta.url).resolve(name);
    const child = spawnSync(process.execPath, ["-e", probe, path], { encoding: "utf8", timeout: 20_000 });
    if (child.status === 0) return ok(name, `SQLite ${child.stdout}`);
    const why = child.signal === null ? child.stderr.trim().split("\n").at(-1) : `it was ended by ${child.signal}`;
    return failed(name, `does not work under Node ${process.version}: ${why}. Install nemcon again, with this Node`);
  } catch {
    return failed(name, "is not installed. Install nemcon again, with its dependencies");
  }
}

/** The default ports of `nemcon dev`: first coordinator, first participant, first acceptor. */
const usualPorts = [7410, 7420, 7450] as const;

export async function checkPorts(): Promise<readonly Check[]> {
  return Promise.all(usualPorts.map((port) => checkPort(`port ${port}`, `127.0.0.1:${port}`)));
}

/** A port in use is only a warning: the server that uses it may be the one that is checked. */
export async function checkPort(name: string, listen: string): Promise<Check> {
  const address = parseAddress(listen);
  if (address.port === 0) return ok(name, "any free port");
  const why = await whyTaken(address);
  if (why === null) return ok(name, `${formatAddress(address)} is free`);
  if (why !== "EADDRINUSE") return failed(name, `${formatAddress(address)}: ${why}`);
  const { describePortHolder } = await import("../../runtime/net/port/index.ts");
  return warning(name, `${formatAddress(address)} is taken. ${describePortHolder(address.port)}`);
}
