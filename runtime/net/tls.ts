/** The certificate of this process. Its files are read again when they change, so that renewing them needs no restart. */

import { unwatchFile, watchFile } from "node:fs";
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { duplexPair } from "node:stream";
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  createServer,
  type ConnectionOptions,
  type SecureContext,
  type SecureContextOptions,
  type TlsOptions,
} from "node:tls";
import { ChannelCredentials } from "@grpc/grpc-js";
import { sharedLookup } from "../base/dns/index.ts";
import { isError, NemconError } from "../base/errors/index.ts";
import { readPemFile } from "../base/text/index.ts";
import { commonNameIn, isOfNode, ownerOf, rolesIn, type NodeRole, type PeerCertificate } from "./owner.ts";

/** PEM files. */
export interface TlsFiles {
  /** This process's certificate, with those between it and the authority. Empty, as the key: a token says who it is. */
  readonly certificate: string;
  readonly key: string;
  /** The certificates of the authorities that are trusted. */
  readonly authority: string;
}

/** A node of this process. Without a role, a certificate for any will do. */
export type OwnNode = Pick<NodeRole, "node"> & Partial<NodeRole>;

/** How often it is looked whether the files have changed, in milliseconds. */
const LOOK_MS = 5_000;
/** For how long the verdict on its own certificate holds. */
const VERIFIED_MS = 1_000;

interface Pem {
  /** undefined: the process is a caller without a certificate. */
  readonly cert: Buffer | undefined;
  readonly key: Buffer | undefined;
  readonly ca: Buffer;
}

export class TlsIdentity {
  readonly files: TlsFiles;
  private readonly nodes: readonly OwnNode[];
  private context: Pem;
  private verified: { readonly verdict: Promise<PeerCertificate | null>; readonly untilMs: number } | null = null;

  /**
   * @param nodes the nodes that the certificate has to name; default: it is a caller's
   * @throws NemconError CONFIG_INVALID if a file can't be used; CERTIFICATE_MISMATCH
   */
  constructor(files: TlsFiles, nodes: readonly OwnNode[] = []) {
    this.files = files;
    this.nodes = nodes;
    this.context = read(files, nodes);
  }

  /** For a server that only callers with a certificate of the authority may use. */
  get serverOptions(): TlsOptions {
    return { ...this.context, requestCert: true, rejectUnauthorized: true, ALPNCallback: chosenProtocol };
  }

  get clientOptions(): SecureContextOptions {
    return { ...this.context };
  }

  /** As in the certificate; empty: there is none. */
  get commonName(): string {
    const { cert } = this.context;
    return cert === undefined ? "" : commonNameIn(new X509Certificate(cert).toLegacyObject());
  }

  /** When the certificate ends, in calendar milliseconds. */
  get validToMs(): number {
    const { cert } = this.context;
    return cert === undefined ? Number.POSITIVE_INFINITY : new X509Certificate(cert).validToDate.getTime();
  }

  /** For gRPC connections to a server whose certificate has to name the host, or the node that is asked for. */
  channelCredentials(host: string, node: string | null = null): ChannelCredentials {
    return ChannelCredentials.createFromSecureContext(this.currentContext(), {
      checkServerIdentity: checkOf(host, node, this.context),
    });
  }

  /** For a link to a server whose certificate has to name the host, or the node that is looked for. */
  connectionOptions(host: string, node: string | null = null): ConnectionOptions {
    // TLS takes no IP address for the name that a client asks for.
    const name = isIP(host) === 0 ? { servername: host } : {};
    return {
      host,
      ...name,
      secureContext: this.currentContext(),
      rejectUnauthorized: true,
      checkServerIdentity: checkOf(host, node, this.context),
    };
  }

  /**
   * Makes a handshake with itself in memory, so that TLS judges the chain, the dates and the uses of the certificate.
   *
   * @returns the certificate; null: a client or a server with these files would refuse it
   */
  verifyOwn(): Promise<PeerCertificate | null> {
    // Each pair of participants has a link, so a takeover of twenty asks some hundred times.
    const nowMs = performance.now();
    if (this.verified === null || nowMs >= this.verified.untilMs)
      this.verified = { verdict: this.shakeHandsWithItself(), untilMs: nowMs + VERIFIED_MS };
    return this.verified.verdict;
  }

  private shakeHandsWithItself(): Promise<PeerCertificate | null> {
    const verdict = Promise.withResolvers<PeerCertificate | null>();
    const refuse = (): void => verdict.resolve(null);
    const [near, far] = duplexPair();
    const client = connect({ ...this.connectionOptions("localhost"), socket: near }).on("error", refuse);
    // The server's handshake ends last, so the client has judged by then.
    const server = createServer({ ...this.serverOptions, rejectUnauthorized: false }, (socket) =>
      verdict.resolve(socket.authorized && client.authorized ? socket.getPeerCertificate() : null),
    );
    server.on("tlsClientError", refuse).emit("connection", far);
    return verdict.promise.finally(() => {
      client.destroy();
      far.destroy();
    });
  }

  private currentContext(): SecureContext {
    try {
      this.context = read(this.files, this.nodes);
    } catch {
      // The old files do as long as they are valid. A server's log says what is wrong with the new ones.
    }
    return createSecureContext(this.context);
  }

  /**
   * Reads the files again when they change. If they can't be used then, the old ones stay in force.
   *
   * @param onChange called with null, or with what is wrong
   * @returns a function that ends the watch
   */
  watch(onChange: (trouble: string | null) => void): () => void {
    let last = this.context;
    let lastTrouble: string | null = null;
    const look = (): void => {
      try {
        this.context = read(this.files, this.nodes);
        // Several files change, one after the other, and are read together.
        const isOther = !areAlike(last, this.context);
        last = this.context;
        lastTrouble = null;
        if (isOther) onChange(null);
      } catch (thrown) {
        const trouble = isError(thrown) ? thrown.message : String(thrown);
        if (trouble !== lastTrouble) onChange(trouble);
        lastTrouble = trouble;
      }
    };
    const all = Object.values(this.files);
    for (const file of all) watchFile(file, { interval: LOOK_MS, persistent: false }, look);
    return () => {
      for (const file of all) unwatchFile(file, look);
    };
  }
}

/**
 * A replica's address is not known when its certificate is made. So the host is not checked if the certificate names the
 * node, or is this process's own, as when a participant connects to the coordinator behind its own port.
 */
function checkOf(host: string, node: string | null, { cert: own }: Pem): typeof checkServerIdentity {
  return (_name, certificate) => {
    if (node !== null && isOfNode(certificate, node)) return undefined;
    if (own !== undefined && new X509Certificate(own).raw.equals(certificate.raw)) return undefined;
    return checkServerIdentity(host, certificate);
  };
}

/** gRPC asks for HTTP/2 alone. Browsers and curl would take it, too, and get HTTP/1.1: only that is spoken beside gRPC. */
function chosenProtocol({ protocols }: { readonly protocols: readonly string[] }): string | undefined {
  return ["http/1.1", "h2"].find((known) => protocols.includes(known));
}

function read({ certificate, key, authority }: TlsFiles, nodes: readonly OwnNode[]): Pem {
  const ca = readPem(authority);
  if (certificate === "" && key === "" && nodes.length === 0) return { cert: undefined, key: undefined, ca };
  const context = { cert: readPem(certificate), key: readPem(key), ca };
  try {
    createSecureContext(context);
    const { validToDate } = new X509Certificate(context.cert);
    if (validToDate.getTime() < Date.now())
      throw new Error(`the certificate was valid until ${validToDate.toISOString()}`);
  } catch (cause) {
    throw new NemconError("CONFIG_INVALID", `${certificate} and ${key} can't be used for TLS: ${troubleOf(cause)}.`, {
      cause,
    });
  }
  const shown = new X509Certificate(context.cert).toLegacyObject();
  const missing = nodes.filter(({ node, role }) => !isOfNode(shown, node, role));
  if (missing.length === 0) return context;
  const hasRoles = rolesIn(shown).length > 0;
  const own = [
    ...new Set(missing.map(({ node, role }) => (hasRoles && role !== undefined ? `the ${role} ${node}` : node))),
  ];
  const flags = [...new Set(missing.map(({ node, role = "node" }) => `--${role}s ${node}`))];
  const participants = nodes.filter(({ role }) => role === "participant").map(({ node }) => node);
  const remedy =
    commonNameIn(shown) === "serve" && participants.length > 0
      ? `Make the certificate again where authority.key is (nemcon certificates --directory FOLDER --serve ${participants.join()})`
      : `Give it its own, or make one with nemcon certificates (--config cluster.yaml for nemcon serve, otherwise ${flags.join(" ")})`;
  throw new NemconError(
    "CERTIFICATE_MISMATCH",
    `${certificate} is the certificate of ${ownerOf(shown) ?? "a caller, and not of a node"}, and this is ${own.join(" and ")}. ${remedy}, and copy it and its key here.`,
  );
}

/** What OpenSSL finds wrong with a certificate or key, in words. */
function troubleOf(cause: unknown): string {
  const { code = "", message } = cause as NodeJS.ErrnoException;
  if (code === "ERR_OSSL_X509_KEY_VALUES_MISMATCH") return "the key belongs to another certificate";
  if (code.startsWith("ERR_OSSL_PEM") || code === "ERR_OSSL_UNSUPPORTED") return "one of them is no complete PEM file";
  return message;
}

const NONE = Buffer.alloc(0);

function areAlike(one: Pem, other: Pem): boolean {
  const pairs = [
    [one.cert, other.cert],
    [one.key, other.key],
    [one.ca, other.ca],
  ];
  return pairs.every(([mine = NONE, theirs = NONE]) => mine.equals(theirs));
}

function readPem(file: string): Buffer {
  try {
    return readPemFile(file);
  } catch (cause) {
    const what = isError(cause) ? cause.message : String(cause);
    throw new NemconError("CONFIG_INVALID", `The TLS file ${file} can't be read: ${what}.`, { cause });
  }
}

/** How long a server may take to refuse a certificate, in milliseconds. */
const REFUSED_MS = 500;
const CLOSED_AFTER_HANDSHAKE =
  "It closes the connection after the TLS handshake, as when it does not accept this caller's certificate. Its log says why.";

/**
 * Why TLS keeps this process from a server, as a sentence for people; empty: it does not, or nothing listens there.
 *
 * @param identity null: this process has no certificate
 */
export function troubleWithTls(host: string, port: number, identity: TlsIdentity | null): Promise<string> {
  if (identity !== null && identity.validToMs < Date.now())
    return Promise.resolve(
      `This caller's certificate ${identity.files.certificate} was valid until ${new Date(identity.validToMs).toISOString()}. Replace it and its key with renewed files, which needs no restart (docs/operate/security.md#certificates).`,
    );
  return new Promise((resolve) => {
    const options = identity?.clientOptions ?? { rejectUnauthorized: false };
    const socket = connect({ ...options, host, port, lookup: sharedLookup, timeout: 2 * REFUSED_MS });
    const end = (text: string): void => {
      socket.destroy();
      resolve(text);
    };
    socket.once("secureConnect", () => {
      if (identity === null) end("It uses TLS, and this caller has no certificate (docs/operate/security.md).");
      else {
        // A server refuses a certificate after the handshake, and Node's server does so without an alert.
        socket.resume().once("end", () => end(CLOSED_AFTER_HANDSHAKE));
        setTimeout(() => end(""), REFUSED_MS).unref();
      }
    });
    socket.once("timeout", () => end(""));
    socket.once("error", ({ message, code = "" }: NodeJS.ErrnoException) => {
      const isNetwork = /^E(AI_)?[A-Z]+$/.test(code) && code !== "EPROTO";
      if (isNetwork || (identity === null && !/alert/i.test(message))) end("");
      else if (/alert/i.test(message)) end(`It does not accept this caller's certificate (${message}).`);
      else end(`Its TLS certificate is not accepted: ${message}`);
    });
  });
}
