/** The handshake of a link: a node's description of itself, and the checks of it. Pure; message order: docs/internals/formats.md. */

import type * as proto from "../../../proto/gen/index.ts";
import { copyName, type PeerRole, type NodeHello, type IncarnationStart } from "../../engine/index.ts";
import type { Reason } from "../../base/errors/index.ts";
import { frameVersions } from "./codec.ts";
import { isAddress, isOfNode, isOfParticipants, nodesIn, ownerOf, type PeerCertificate } from "../index.ts";

/** A node's description of itself. */
export interface PeerIdentity extends NodeHello {
  readonly cluster: string;
  /** The program and its version, for people to read. */
  readonly software: string;
  /** The address of the node's own API; empty: other nodes can't reach it. */
  readonly address: string;
  /** Of a replica, for people: who holds the name, and where. */
  readonly holder?: string;
  readonly zone?: string;
}

export interface HandshakeRefusal {
  readonly ok: false;
  readonly reason: Reason;
  readonly message: string;
}

/** Whether the caller accepts a node by what it knows of its earlier links. */
export type PeerAdmission = { readonly ok: true } | HandshakeRefusal;

export type HelloCheck =
  | { readonly ok: true; readonly peer: PeerIdentity; readonly version: number }
  | HandshakeRefusal;

const NODE = /^[A-Za-z][A-Za-z0-9_-]{0,62}$/;
/** How the id of a journal begins. With any text in its place, `bank` could call itself a copy named `bank-a`. */
const JOURNAL_ID = /^[0-9a-f]{8}/;
const TEXT_LIMIT = 256;
/** More starts than a journal keeps. */
const STARTS_LIMIT = 1_000;
const VERSIONS_LIMIT = 16;
const roles: readonly PeerRole[] = ["coordinator", "participant", "acceptor"];

/** The first message that a node sends on a link. */
export function helloOf({ succession, ...self }: PeerIdentity): proto.Hello {
  const hello = { ...self, starts: [...self.starts], versions: [...frameVersions] };
  return succession === undefined
    ? hello
    : { ...hello, service: succession.service, serviceSinceMs: succession.sinceMs };
}

/**
 * Checks a peer's first message; what was seen of the peer earlier is checked by the caller.
 *
 * @param certificate the peer's; undefined: the connection has no TLS
 */
export function checkHello(
  self: PeerIdentity,
  accepts: readonly PeerRole[],
  hello: proto.Hello__Output,
  certificate?: PeerCertificate,
): HelloCheck {
  // First, since other versions may describe themselves in a way that this one would call malformed.
  const version = Math.max(0, ...frameVersions.filter((known) => hello.versions.includes(known)));
  if (version === 0 && hello.versions.length <= VERSIONS_LIMIT) return versionMismatch(self, hello);
  const peer = readHello(hello);
  if (peer === null) return refusal("LINK_BROKEN", "The peer's hello has missing, malformed or oversized fields.");
  const who = `${peer.role} ${peer.node}`;
  // A restored copy has a new name, and serves under the old one with the old one's certificate.
  const service = peer.succession?.service;
  const isOwn = service === undefined || (JOURNAL_ID.test(peer.log) && peer.node === copyName(service, peer.log));
  if (certificate !== undefined && !(isOwn && isOfNode(certificate, service ?? peer.node, peer.role))) {
    const owner = ownerOf(certificate);
    const has = owner === null ? "no certificate of a node" : `the certificate of ${owner}`;
    return refusal("CERTIFICATE_MISMATCH", `${who} has ${has}.`);
  }
  if (peer.cluster !== self.cluster) {
    return refusal(
      "CLUSTER_MISMATCH",
      `${who} belongs to the cluster "${peer.cluster}", ${self.node} to "${self.cluster}".`,
    );
  }
  if (peer.node === self.node) return refusal("NODE_NAME_TAKEN", `Both ends of the link are named ${self.node}.`);
  if (!accepts.includes(peer.role)) {
    return refusal(
      "ROLE_NOT_ACCEPTED",
      `${self.role} ${self.node} links to nodes of the role ${accepts.join(" or ")}, and ${peer.node} is a ${peer.role}.`,
    );
  }
  return { ok: true, peer, version };
}

function versionMismatch(
  self: PeerIdentity,
  { role, node, software, versions }: proto.Hello__Output,
): HandshakeRefusal {
  const peer = `${role} ${node} (${software})`.slice(0, TEXT_LIMIT);
  const older = versions.some((version) => version > Math.max(...frameVersions)) ? self.node : "that node";
  return refusal(
    "VERSION_MISMATCH",
    `${peer} reads the link's versions ${versions.join(", ") || "none"}, ${self.node} (${self.software}) ${frameVersions.join(", ")}. Upgrade ${older} (docs/operate/upgrading.md).`,
  );
}

/** Whether a server with this certificate may be the node of this name, or a restored copy with this name. */
export function mayBeNode(certificate: PeerCertificate, node: string): boolean {
  const log = node.slice(node.lastIndexOf("-") + 1);
  return (
    isOfNode(certificate, node) ||
    nodesIn(certificate).some((name) => JOURNAL_ID.test(log) && copyName(name, log) === node)
  );
}

/**
 * What a connection proves of its other end.
 *
 * - `full`: it has a certificate that is not for participants alone, or this node was configured to connect to it.
 * - `participant`: its certificate is for participants alone.
 * - `none`: there is no TLS, so anybody who reaches a port can be there.
 */
export type Trust =
  | { readonly kind: "full" | "none" }
  | { readonly kind: "participant"; /** The same under each of the certificate's names. */ readonly owner: string };

/** @param isConfigured whether this node has connected to an address from its own or a coordinator's configuration */
export function trustOf(certificate: PeerCertificate | undefined, isConfigured: boolean): Trust {
  if (certificate === undefined) return { kind: isConfigured ? "full" : "none" };
  return isOfParticipants(certificate) ? { kind: "participant", owner: ownerOf(certificate) ?? "" } : { kind: "full" };
}

export function refusal(reason: Reason, message: string): HandshakeRefusal {
  return { ok: false, reason, message };
}

function readHello(hello: proto.Hello__Output): PeerIdentity | null {
  const { cluster, node, log, software, address, service, holder, zone } = hello;
  const role = roles.find((name) => name === hello.role);
  const sequence = Number(hello.sequence);
  const starts = readStarts(hello.starts);
  const texts = [cluster, log, software, address, holder, zone];
  if (role === undefined || !NODE.test(node) || log === "" || starts === null) return null;
  if (!Number.isSafeInteger(sequence) || texts.some((text) => text.length > TEXT_LIMIT)) return null;
  if (hello.versions.length > VERSIONS_LIMIT) return null;
  // This address is passed on to other nodes, which connect to it.
  if (address !== "" && !isAddress(address)) return null;
  const peer = {
    cluster,
    node,
    role,
    log,
    sequence,
    starts,
    software,
    address,
    ...(holder !== "" && { holder, zone }),
  };
  if (service === "") return peer;
  const sinceMs = Number(hello.serviceSinceMs);
  const isDate = !Number.isNaN(new Date(sinceMs).getTime());
  return NODE.test(service) && isDate ? { ...peer, succession: { service, sinceMs } } : null;
}

function readStarts(all: readonly proto.Start__Output[]): IncarnationStart[] | null {
  if (all.length === 0 || all.length > STARTS_LIMIT) return null;
  const starts = all.map(({ incarnation, boot, sequence }) => ({ incarnation, boot, sequence: Number(sequence) }));
  const inOrder = starts.every(({ incarnation, sequence }, at) => {
    const before = starts[at - 1] ?? { incarnation: -1, sequence: 0 };
    return incarnation > before.incarnation && sequence >= before.sequence && Number.isSafeInteger(sequence);
  });
  return inOrder ? starts : null;
}

/** The level at which a link's end is logged. A peer that stops in order needs no attention, unless it stays away. */
export function levelOf(reason: string): "info" | "warn" {
  return reason === "SHUTTING_DOWN" ? "info" : "warn";
}
