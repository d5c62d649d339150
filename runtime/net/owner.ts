/** What a certificate says of its owner: a caller's name, or nodes and their roles. */

import { isOfPool, POOL } from "../base/values/index.ts";

/** As Node.js shows it. */
export interface PeerCertificate {
  readonly subject?: { readonly CN?: string | string[] };
  readonly subjectaltname?: string;
  /** Object identifiers of what the certificate is for; undefined: anything. */
  readonly ext_key_usage?: readonly string[];
}

export interface NodeRole {
  readonly node: string;
  readonly role: "coordinator" | "participant" | "acceptor";
}

/** The extended key usage of servers. Nodes are servers, and callers are not. */
const SERVER = "1.3.6.1.5.5.7.3.1";
/** Certificates may have this name, so that others on the same machine can connect. It is nobody's own. */
const LOCAL = "localhost";
/** Only the end of the URI counts, since SPIFFE allows a certificate no URI beside its own. */
const ROLE = /^URI:.*\/nemcon\/(coordinator|participant|acceptor)\/([^/]+)$/;

/** The URI by which a certificate names a node with its role. */
export function roleUri({ node, role }: NodeRole): string {
  return `role://nemcon/${role}/${node}`;
}

/** The nodes that a certificate names with their roles; none: it is a caller's, or valid for every role. */
export function rolesIn({ subjectaltname = "", ext_key_usage: usage }: PeerCertificate): NodeRole[] {
  if (usage?.includes(SERVER) === false) return [];
  return subjectaltname.split(", ").flatMap((entry) => {
    const [, role, node] = ROLE.exec(entry) ?? [];
    return node === undefined ? [] : [{ node, role: role as NodeRole["role"] }];
  });
}

/** Whether a certificate is valid for participants alone. Their keys lie beside applications, so they count for less. */
export function isOfParticipants(certificate: PeerCertificate): boolean {
  const roles = rolesIn(certificate);
  return roles.length > 0 && roles.every(({ role }) => role === "participant");
}

/**
 * The nodes that a certificate names. Without roles these are its common name, its DNS names and the last parts of its
 * URIs.
 */
export function nodesIn(certificate: PeerCertificate): string[] {
  const { subject, subjectaltname = "", ext_key_usage: usage } = certificate;
  if (usage?.includes(SERVER) === false) return [];
  const roles = rolesIn(certificate);
  if (roles.length > 0) return roles.map(({ node }) => node);
  const others = subjectaltname.split(", ").flatMap((entry) => {
    if (entry.startsWith("DNS:")) return [entry.slice("DNS:".length)];
    return entry.startsWith("URI:") ? [entry.slice(entry.lastIndexOf("/") + 1)] : [];
  });
  return [...new Set([subject?.CN ?? [], others].flat())].filter((name) => name !== LOCAL);
}

/** Whether a certificate is one of this node. @param role default: any */
export function isOfNode(certificate: PeerCertificate, node: string, role?: NodeRole["role"]): boolean {
  const roles = rolesIn(certificate);
  const named = roles.length > 0 ? roles : nodesIn(certificate).map((name) => ({ node: name, role }));
  return named.some(
    (each) =>
      each.role === (role ?? each.role) &&
      (each.node === node || (each.node === POOL && isOfPool(node) && (each.role ?? "coordinator") === "coordinator")),
  );
}

/** Whose certificate it is, as text for people; null: no node's. */
export function ownerOf(certificate: PeerCertificate): string | null {
  const roles = rolesIn(certificate).map(({ node, role }) => `the ${role} ${node}`);
  return (roles.length > 0 ? roles : nodesIn(certificate)).join(" or ") || null;
}

/** The name of a caller; empty: the certificate has none. */
export function commonNameIn({ subject }: PeerCertificate): string {
  return [subject?.CN ?? ""].flat()[0] ?? "";
}
