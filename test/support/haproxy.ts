/** A real HAProxy in front of some servers, which passes TCP on. It ends with the test. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { inCi } from "./counts.ts";

const PROGRAM = "/usr/sbin/haproxy";
export const isHaproxyMissing = !inCi && !existsSync(PROGRAM);

/** Each new connection goes to the next server whose /readyz answers, as with a Service of Kubernetes. @returns its address */
export async function haproxy(
  directory: string,
  addresses: readonly string[],
  probePorts: readonly number[] = [],
): Promise<string> {
  const [port] = await freePorts(1);
  const file = join(directory, "haproxy.cfg");
  const check = (at: number): string => (at < probePorts.length ? `check port ${probePorts[at]}` : "check");
  const servers = addresses.map((address, at) => `server s${at} ${address} ${check(at)} inter 250ms fall 1 rise 1`);
  writeFileSync(
    file,
    `global
      maxconn 1000
      nbthread 1
    listen nemcon
      bind 127.0.0.1:${port}
      mode tcp
      balance roundrobin
      timeout connect 1s
      timeout client 1h
      timeout server 1h
      timeout check 2s
      option redispatch 1
      option httpchk GET /readyz
      http-check send hdr Host 127.0.0.1
      ${servers.join("\n")}\n`,
  );
  const child = spawn(PROGRAM, ["-db", "-f", file], { stdio: "ignore" });
  onTestFinished(async () => {
    if (child.kill("SIGKILL")) await once(child, "close");
  });
  await once(child, "spawn");
  return `127.0.0.1:${port}`;
}
