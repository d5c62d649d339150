/** Links between nodes of one process: the same packets, handed over without a socket. */

import { Duplex } from "node:stream";
import type { PeerCertificate, Security } from "../index.ts";

interface OwnPort {
  readonly security: Security;
  readonly take: (connection: Duplex) => void;
}

/** This process's ports, by each `host:port` that leads to them. */
const ports = new Map<string, OwnPort>();

/** From now on this process's links to the addresses go to the port. @returns a function that ends this */
export function takeOwnLinks(addresses: readonly string[], port: OwnPort): () => void {
  for (const address of addresses) ports.set(address, port);
  return () => {
    for (const address of addresses) if (ports.get(address) === port) ports.delete(address);
  };
}

/**
 * With TLS both ends show the certificate that they share, so each has exactly the rights that it has on a socket.
 *
 * @returns a connection after its preface; null: it needs a socket
 */
export async function connectInProcess(address: string, { identity }: Security): Promise<Duplex | null> {
  const port = ports.get(address);
  if (port?.security.identity !== identity) return null;
  const certificate = await identity?.verifyOwn();
  // The socket's handshake then says what is wrong with the certificate.
  if (certificate === null || ports.get(address) !== port) return null;
  const own = new InProcessEnd(certificate);
  const served = new InProcessEnd(certificate);
  own.other = served;
  served.other = own;
  port.take(served);
  return own;
}

/** Unlike Node's `duplexPair` it delivers after the writer has returned, and the other end hears when it is destroyed. */
export class InProcessEnd extends Duplex {
  other: InProcessEnd | null = null;
  /** undefined: the port has no TLS. */
  readonly certificate: PeerCertificate | undefined;

  constructor(certificate: PeerCertificate | undefined) {
    super({ allowHalfOpen: false });
    this.certificate = certificate;
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.deliver(chunk, done);
  }

  override _final(done: () => void): void {
    this.deliver(null, done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.deliver(null, () => done(error));
  }

  private deliver(chunk: Buffer | null, done: () => void): void {
    process.nextTick(() => {
      if (this.other?.destroyed === false) this.other.push(chunk);
      done();
    });
  }
}
