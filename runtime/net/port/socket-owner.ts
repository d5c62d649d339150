/**
 * Finds the user at the other end of a loopback connection, on Linux. Node has no call for that.
 *
 * Reading /proc/net/tcp walks the kernel's whole table, which takes 9 ms on a machine with 24 GiB, and PHP and Ruby connect
 * anew for each request. So the kernel is first asked for the one socket, by sock_diag(7).
 */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { Socket } from "node:net";
import type koffi from "koffi";

type Connection = Pick<Socket, "localAddress" | "localPort" | "remoteAddress" | "remotePort">;

/** A socket that its program has closed has the inode 0, and the kernel then shows root as its user. */
interface SocketOwner {
  readonly user: number;
  readonly inode: number;
}

const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
const [SOCK_DGRAM, SOCK_NONBLOCK, SOCK_CLOEXEC] = [2, 0x800, 0x8_0000];
const [NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, IPPROTO_TCP] = [4, 20, 1, 6];
/** Offsets in bytes of `inet_diag_req_v2` and `inet_diag_msg`, each behind its `nlmsghdr`. */
const REQUEST = { family: 16, protocol: 17, port: 24, otherPort: 26, host: 28, otherHost: 44, cookie: 64, end: 72 };
const ANSWER = { type: 4, otherPort: 22, user: 80, inode: 84, end: 88 };

type Ask = (connection: Connection) => SocketOwner | null;
let ask: Ask | undefined;

/** null: the other end is closed, or is not on this machine. */
export function userAt(connection: Connection): number | null {
  if (connection.remotePort === undefined) return null;
  const owner = (ask ??= openSocketDiagnosis())(connection) ?? ownerInTables(connection);
  return owner === null || owner.inode === 0 ? null : owner.user;
}

/** Its function finds nothing where koffi is not installed, or a sandbox or the kernel has no sock_diag. */
export function openSocketDiagnosis(): Ask {
  let libc: ReturnType<typeof koffi.load>;
  try {
    libc = (createRequire(import.meta.url)("koffi") as typeof koffi).load(null);
  } catch {
    return () => null;
  }
  const open = libc.func("int socket(int, int, int)");
  const parse = libc.func("int inet_pton(int, const char *, void *)");
  const send = libc.func("long write(int, const void *, size_t)");
  const receive = libc.func("long read(int, void *, size_t)");
  const descriptor: unknown = open(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  return ({ localAddress = "", localPort = 0, remoteAddress = "", remotePort = 0 }) => {
    const family = remoteAddress.includes(":") ? AF_INET6 : AF_INET;
    // Each processor that koffi supports is little-endian. Ports are big-endian everywhere.
    const request = Buffer.alloc(REQUEST.end).fill(0xff, REQUEST.cookie);
    request.writeUInt16LE(
      NLM_F_REQUEST,
      request.writeUInt16LE(SOCK_DIAG_BY_FAMILY, request.writeUInt32LE(REQUEST.end)),
    );
    request[REQUEST.family] = family;
    request[REQUEST.protocol] = IPPROTO_TCP;
    request.writeUInt16BE(remotePort, REQUEST.port);
    request.writeUInt16BE(localPort, REQUEST.otherPort);
    parse(family, remoteAddress, request.subarray(REQUEST.host));
    parse(family, localAddress, request.subarray(REQUEST.otherHost));
    // The kernel answers within the write.
    const answer = Buffer.alloc(ANSWER.end);
    send(descriptor, request, request.length);
    receive(descriptor, answer, answer.length);
    // Where the connection is gone, the kernel may answer with a socket that listens on its port.
    if (answer.readUInt16LE(ANSWER.type) !== SOCK_DIAG_BY_FAMILY || answer.readUInt16BE(ANSWER.otherPort) !== localPort)
      return null;
    return { user: answer.readUInt32LE(ANSWER.user), inode: answer.readUInt32LE(ANSWER.inode) };
  };
}

/** It compares the ports alone. Two sockets with the same ports have different loopback addresses, and neither counts. */
export function ownerInTables({ localPort, remotePort }: Connection): SocketOwner | null {
  const found = tcpSockets().filter(({ port, otherPort }) => port === remotePort && otherPort === localPort);
  return found.length === 1 ? (found[0] ?? null) : null;
}

/** The TCP sockets of this network namespace. One that listens has the other port 0. */
export function tcpSockets(): (SocketOwner & { readonly port: number; readonly otherPort: number })[] {
  return ["tcp", "tcp6"].flatMap((table) =>
    linesOf(`/proc/net/${table}`).map((line) => {
      const [, here = "", there = "", , , , , user, , inode] = line.trim().split(/\s+/);
      return { port: portIn(here), otherPort: portIn(there), user: Number(user), inode: Number(inode) };
    }),
  );
}

function portIn(address: string): number {
  return Number.parseInt(address.slice(-4), 16);
}

function linesOf(table: string): string[] {
  try {
    return readFileSync(table, "latin1").split("\n").slice(1, -1);
  } catch {
    // A kernel without IPv6 has no table for it.
    return [];
  }
}
