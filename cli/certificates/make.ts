/** Makes an authority of a cluster's own, and certificates for its nodes and callers. */

import { X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { join } from "node:path";
import { generate } from "selfsigned";
import { rolesIn, roleUri, type NodeRole } from "../../runtime/net/index.ts";
import { readPemFile } from "../../runtime/base/text/index.ts";

/** Somebody who gets a certificate. */
export interface Holder {
  readonly name: string;
  /** Names and addresses under which others reach it, beside this machine's own; for a machine also its nodes. */
  readonly hosts: readonly string[];
  /** Callers can't speak as nodes: their certificates are not for servers. */
  readonly isNode: boolean;
  /** The only nodes that it is valid for. Default: those of its earlier certificate; if none, its names in any role. */
  readonly roles?: readonly NodeRole[];
}

export interface Made {
  /** Names whose certificates were made now. */
  readonly made: readonly string[];
  /** Names that had one already, with all of their hosts. */
  readonly kept: readonly string[];
  /** Whether the authority was made now. */
  readonly isNewAuthority: boolean;
}

interface Pem {
  readonly certificate: string;
  readonly key: string;
}

const AUTHORITY = "authority";
const AUTHORITY_DAYS = 3_650;
const DAY_MS = 86_400_000;
/** The extended key usage of servers. */
const SERVER = "1.3.6.1.5.5.7.3.1";
const usual = ["localhost", "127.0.0.1", "::1"];

/** @param renew whether certificates that exist are made anew; the authority never is */
export async function makeCertificates(
  directory: string,
  holders: readonly Holder[],
  { days, renew }: { readonly days: number; readonly renew: boolean },
): Promise<Made> {
  mkdirSync(directory, { recursive: true });
  const isNewAuthority = !existsSync(keyFile(directory, AUTHORITY));
  if (isNewAuthority) save(directory, AUTHORITY, await makeAuthority());
  const authority = {
    cert: readPemFile(certificateFile(directory, AUTHORITY)).toString(),
    key: readPemFile(keyFile(directory, AUTHORITY)).toString(),
  };
  const [made, kept]: [string[], string[]] = [[], []];
  for (const { hosts: wanted, ...holder } of holders) {
    const own = wanted.map(shortForm);
    const file = certificateFile(directory, holder.name);
    const [before, rolesBefore] = [hostsIn(file), rolesOf(file)];
    const { roles = rolesBefore } = holder;
    const hasRoles = roles.map(roleUri).join() === rolesBefore.map(roleUri).join();
    if (!renew && before.length > 0 && hasRoles && own.every((host) => before.includes(host))) {
      kept.push(holder.name);
      continue;
    }
    const hosts = [...own, ...before];
    save(directory, holder.name, await makeCertificate({ ...holder, hosts, roles }, days, authority));
    made.push(holder.name);
  }
  return { made, kept, isNewAuthority };
}

export function certificateFile(directory: string, name: string): string {
  return join(directory, `${name}.pem`);
}

export function keyFile(directory: string, name: string): string {
  return join(directory, `${name}.key`);
}

/** Everybody who has a certificate in the directory. */
export function holdersIn(directory: string): Holder[] {
  if (!existsSync(directory)) return [];
  const names = readdirSync(directory).flatMap((file) =>
    file.endsWith(".pem") ? [file.slice(0, -".pem".length)] : [],
  );
  return names
    .filter((name) => name !== AUTHORITY)
    .map((name) => ({ name, hosts: [], isNode: isOfNode(certificateFile(directory, name)) }));
}

function isOfNode(file: string): boolean {
  return new X509Certificate(readPemFile(file)).keyUsage?.includes(SERVER) ?? true;
}

/** The hosts in a certificate; none: there is no certificate. Where it is replaced, others go on using them. */
function hostsIn(file: string): string[] {
  if (!existsSync(file)) return [];
  const { subjectAltName = "" } = new X509Certificate(readPemFile(file));
  const hosts = subjectAltName.split(", ").filter((entry) => !entry.startsWith("URI:"));
  return hosts.map((entry) => shortForm(entry.replace(/^(DNS|IP Address):/, "")));
}

function rolesOf(file: string): NodeRole[] {
  return existsSync(file) ? rolesIn(new X509Certificate(readPemFile(file)).toLegacyObject()) : [];
}

/** Writes an IPv6 address as `::1`: Node.js shows that of a certificate as `0:0:0:0:0:0:0:1`. */
function shortForm(host: string): string {
  return isIP(host) === 6 ? new SocketAddress({ address: host, family: "ipv6" }).address : host;
}

/** The key first: nobody takes a certificate into use whose key is not there. */
function save(directory: string, name: string, { certificate, key }: Pem): void {
  writeFileSync(keyFile(directory, name), key, { mode: 0o600 });
  // The mode above counts only for new files.
  chmodSync(keyFile(directory, name), 0o600);
  writeFileSync(certificateFile(directory, name), certificate);
}

async function makeAuthority(): Promise<Pem> {
  const { cert, private: key } = await generate([{ name: "commonName", value: "authority of a nemcon cluster" }], {
    keyType: "ec",
    algorithm: "sha256",
    notAfterDate: after(AUTHORITY_DAYS),
    extensions: [
      { name: "basicConstraints", cA: true, critical: true },
      { name: "keyUsage", keyCertSign: true, cRLSign: true, critical: true },
    ],
  });
  return { certificate: cert, key };
}

async function makeCertificate(
  { name, hosts, isNode, roles = [] }: Holder,
  days: number,
  authority: { readonly cert: string; readonly key: string },
): Promise<Pem> {
  const altNames = [...new Set([name, ...usual, ...hosts])].map((host) =>
    isIP(host) === 0 ? ({ type: 2, value: host } as const) : ({ type: 7, ip: host } as const),
  );
  const uris = roles.map((each) => ({ type: 6, value: roleUri(each) }) as const);
  const { cert, private: key } = await generate([{ name: "commonName", value: name }], {
    keyType: "ec",
    algorithm: "sha256",
    ca: authority,
    notAfterDate: after(days),
    extensions: [
      { name: "basicConstraints", cA: false, critical: true },
      { name: "keyUsage", digitalSignature: true, critical: true },
      { name: "extKeyUsage", serverAuth: isNode, clientAuth: true },
      { name: "subjectAltName", altNames: [...altNames, ...uris] },
    ],
  });
  return { certificate: cert, key };
}

function after(days: number): Date {
  return new Date(Date.now() + days * DAY_MS);
}
