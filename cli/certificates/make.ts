/** Makes an authority of a cluster's own, and certificates for its nodes and callers. */

import { createPrivateKey, KeyObject, X509Certificate, type webcrypto } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { join } from "node:path";
// oxlint-disable-next-line import/no-unassigned-import -- The next library needs this polyfill before it loads.
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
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
/** A certificate is valid from this long ago, so that a machine with a slow clock takes it at once. */
const BACKDATED_MS = 3_600_000;
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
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
    certificate: readPemFile(certificateFile(directory, AUTHORITY)).toString(),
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
  const keys = await makeKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: ["authority of a nemcon cluster"] }],
    keys,
    signingAlgorithm: ALGORITHM,
    ...validFor(AUTHORITY_DAYS),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pemOf(certificate, keys);
}

async function makeCertificate(
  { name, hosts, isNode, roles = [] }: Holder,
  days: number,
  authority: Pem,
): Promise<Pem> {
  const altNames = [...new Set([name, ...usual, ...hosts])].map(
    (host) => ({ type: isIP(host) === 0 ? "dns" : "ip", value: host }) as const,
  );
  const uris = roles.map((each) => ({ type: "url", value: roleUri(each) }) as const);
  const issuer = new x509.X509Certificate(authority.certificate);
  const keys = await makeKeys();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: createPrivateKey(authority.key).toCryptoKey(issuer.publicKey.algorithm, false, ["sign"]),
    signingAlgorithm: ALGORITHM,
    ...validFor(days),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([...(isNode ? [SERVER] : []), x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension([...altNames, ...uris]),
      // Strict clients, such as Python's, demand the key identifiers of RFC 5280.
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await identifierOf(issuer),
    ],
  });
  return pemOf(certificate, keys);
}

/** An authority that another program has made may derive its identifier in another way, or have none. */
async function identifierOf(issuer: x509.X509Certificate): Promise<x509.AuthorityKeyIdentifierExtension> {
  const own = issuer.getExtension(x509.SubjectKeyIdentifierExtension);
  return own === null
    ? x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey)
    : new x509.AuthorityKeyIdentifierExtension(own.keyId);
}

function makeKeys(): Promise<webcrypto.CryptoKeyPair> {
  return crypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

function pemOf(certificate: x509.X509Certificate, { privateKey }: webcrypto.CryptoKeyPair): Pem {
  const key = KeyObject.from(privateKey).export({ type: "pkcs8", format: "pem" });
  return { certificate: `${certificate.toString("pem")}\n`, key };
}

function validFor(days: number): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(Date.now() - BACKDATED_MS), notAfter: new Date(Date.now() + days * DAY_MS) };
}
