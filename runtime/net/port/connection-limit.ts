/** Keeps clients from taking the file descriptors that journals and databases need, without which a node stops. */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import type { Server, Socket } from "node:net";

/** Clients leave so many descriptors free, or half of them under a low limit. */
const RESERVED_FILES = 1_024;
const LINUX_LIMITS = "/proc/self/limits";

/** The ports of a process share its descriptors. */
const servers = new Set<Server>();
let connections = 0;
let mostConnections: number | null = null;

/** Lets a listening server close each new connection at once, while the process has too many. @param files how many each connection uses */
export function limitConnections(server: Server, files = 1): void {
  servers.add(server);
  server.once("close", () => servers.delete(server));
  server.on("connection", (socket: Socket) => {
    addConnections(files);
    socket.once("close", () => addConnections(-files));
  });
  addConnections(0);
}

function addConnections(count: number): void {
  mostConnections ??= withoutReserve(mostOpenFiles());
  connections += count;
  for (const server of servers) server.maxConnections = connections < mostConnections ? Infinity : 0;
}

function withoutReserve(files: number): number {
  return Math.max(files - RESERVED_FILES, Math.floor(files / 2));
}

function mostOpenFiles(): number {
  const limit = existsSync(LINUX_LIMITS)
    ? /^Max open files +(\d+)/m.exec(readFileSync(LINUX_LIMITS, "utf8"))?.[1]
    : spawnSync("/bin/sh", ["-c", "ulimit -n"], { encoding: "utf8" }).stdout;
  return Number(limit) || Infinity;
}
