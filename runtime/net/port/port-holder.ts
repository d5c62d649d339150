/** Finds the process that listens on a port, to name it when the port is taken. */

import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { tcpSockets } from "./socket-owner.ts";

/** A sentence that names the process which listens on `port`, or the command that finds it. */
export function describePortHolder(port: number): string {
  const pid = process.platform === "linux" ? holderOf(port) : null;
  if (pid === null) return `To see what holds it: ${howToLook(port)}`;
  const command = commandOf(pid);
  const supervisor = command.includes(SUPERVISED) ? parentOf(pid) : null;
  if (supervisor === null) return `Process ${pid} (${command}) holds it.`;
  return `Process ${supervisor} (${commandOf(supervisor)}) holds it, through its server ${pid}.`;
}

/** Servers with this flag end with the process that started them, and it starts them again when they are killed. */
const SUPERVISED = "--stop-with-stdin";

function commandOf(pid: number): string {
  return readText(`/proc/${pid}/cmdline`).replaceAll("\0", " ").trim();
}

/** null: the process has ended, or its parent has. */
function parentOf(pid: number): number | null {
  const parent = Number(/^PPid:\s*(\d+)$/mu.exec(readText(`/proc/${pid}/status`))?.[1] ?? 0);
  return parent > 1 ? parent : null;
}

function howToLook(port: number): string {
  if (process.platform === "win32") return `netstat -ano | findstr :${port}`;
  return process.platform === "linux" ? `ss -ltnp "sport = :${port}"` : `lsof -nP -iTCP:${port} -sTCP:LISTEN`;
}

/** null: nothing listens, or the process belongs to another user. */
function holderOf(port: number): number | null {
  const listening = tcpSockets().filter((each) => each.port === port && each.otherPort === 0);
  const sockets = new Set(listening.map(({ inode }) => String(inode)));
  if (sockets.size === 0) return null;
  for (const name of names("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const folder = `/proc/${name}/fd`;
    for (const descriptor of names(folder)) {
      const inode = /^socket:\[(\d+)\]$/.exec(linkText(`${folder}/${descriptor}`))?.[1];
      if (inode !== undefined && sockets.has(inode)) return Number(name);
    }
  }
  return null;
}

// Unreadable files count as empty: processes may end meanwhile, and those of other users can't be read.

function names(folder: string): string[] {
  return orNothing(() => readdirSync(folder), []);
}

function readText(file: string): string {
  return orNothing(() => readFileSync(file, "utf8"), "");
}

function linkText(file: string): string {
  return orNothing(() => readlinkSync(file), "");
}

function orNothing<T>(read: () => T, nothing: T): T {
  try {
    return read();
  } catch {
    return nothing;
  }
}
