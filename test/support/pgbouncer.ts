/** A real PgBouncer in front of a PostgreSQL. It ends with the test. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { inCi } from "./counts.ts";

const PROGRAM = "/usr/sbin/pgbouncer";
export const isPgbouncerMissing = !inCi && !existsSync(PROGRAM);

/** @returns the address of the same database through it */
export async function pgbouncer(
  url: string,
  settings: Readonly<Record<string, string | number>>,
  atEnd: (close: () => Promise<void>) => void = onTestFinished,
) {
  const [port = 0] = await freePorts(1);
  const folder = mkdtempSync(join(tmpdir(), "nemcon-pgbouncer-"));
  chmodSync(folder, 0o755);
  const { port: serverPort, username } = new URL(url);
  const file = join(folder, "pgbouncer.ini");
  const write = (more: typeof settings): void => {
    const all = {
      listen_addr: "127.0.0.1",
      listen_port: port,
      unix_socket_dir: "",
      auth_type: "any",
      ...settings,
      ...more,
    };
    const lines = Object.entries(all).map(([name, value]) => `${name} = ${value}`);
    const target = `* = host=127.0.0.1 port=${serverPort} user=${username}`;
    writeFileSync(file, ["[databases]", target, "[pgbouncer]", ...lines, ""].join("\n"));
  };
  write({});
  // It does not run as root.
  const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};
  const child = spawn(PROGRAM, [file], { ...user, cwd: folder, stdio: ["ignore", "ignore", "pipe"] });
  atEnd(async () => {
    if (child.kill("SIGKILL")) await once(child, "close");
    rmSync(folder, { recursive: true });
  });
  let said = "";
  await new Promise<void>((resolve, reject) => {
    child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text).includes("process up") && resolve());
    child.once("error", reject).once("close", () => reject(new Error(`PgBouncer did not start: ${said}`)));
  });
  return {
    url: url.replace(`:${serverPort}/`, `:${port}/`),
    reload: (more: typeof settings): void => {
      write(more);
      child.kill("SIGHUP");
    },
  };
}
