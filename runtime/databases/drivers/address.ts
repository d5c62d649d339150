/** The parameters of a database's address. Each is honoured, refused or warned of: none is ignored without a word. */

import { isIP } from "node:net";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { NemconError } from "../../base/errors/index.ts";
import { readPemFile } from "../../base/text/index.ts";
import { splitAddress, type AddressFields } from "../../base/values/index.ts";

/** A parameter with such a name is about security, or about which data is meant. */
const WEIGHTY =
  /ssl|tls|cert|key(?!s)|auth|crypt|gss|krb|secur|passw|pwd|peer|schema|search|role|database|dbname|username|host|replica|readonly/;

/** Clients write one name in many ways: `ssl-mode`, `ssl_mode`, `sslMode`. */
const plainName = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, "");

export class AddressReader {
  readonly parts: AddressFields;
  /** What nobody has asked for yet, by plain name. The last one of a name counts. */
  private readonly unread = new Map<string, readonly [written: string, value: string]>();

  /** @param environment what counts where the address does not say, as [variable, parameter] @throws NemconError */
  constructor(address: string, environment: readonly (readonly [string, string])[] = []) {
    const parts = splitAddress(address);
    if (parts === null) throw badAddress("it can't be read. Write it as SCHEME://USER:PASSWORD@HOST:PORT/NAME");
    this.parts = parts;
    for (const [variable, name] of environment) {
      const value = process.env[variable] ?? "";
      if (value !== "") this.unread.set(plainName(name), [variable, value]);
    }
    for (const parameter of parts.parameters) this.unread.set(plainName(parameter[0]), parameter);
  }

  /** @param names of one parameter; the first one that is given counts @returns undefined: none is given */
  text(...names: readonly string[]): string | undefined {
    const given = names.flatMap((name) => this.unread.get(plainName(name))?.[1] ?? []);
    for (const name of names) this.unread.delete(plainName(name));
    return given[0];
  }

  /** @throws NemconError if the value is none of `meanings` */
  choice<const Meaning>(name: string, meanings: Readonly<Record<string, Meaning>>): Meaning | undefined {
    const [written] = this.unread.get(plainName(name)) ?? [];
    const value = this.text(name);
    if (value === undefined) return undefined;
    const known = Object.entries(meanings).find(([each]) => plainName(each) === plainName(value));
    if (known !== undefined) return known[1];
    // After a mistyped separator the value has the next parameter in it, which may be a password.
    const shown = value.replace(/\W\w+=.*/s, "…");
    throw badAddress(`${written}=${shown} is not supported. It may be ${Object.keys(meanings).join(", ")}`);
  }

  flag(name: string): boolean | undefined {
    return this.choice(name, {
      true: true,
      1: true,
      yes: true,
      on: true,
      false: false,
      0: false,
      no: false,
      off: false,
    });
  }

  /** The name of a file, which is read for each connection. @throws NemconError if it can't be read now */
  file(...names: readonly string[]): string | undefined {
    const file = this.text(...names);
    try {
      if (file !== undefined) readPemFile(file);
      return file;
    } catch (error) {
      throw badAddress(`the file of ${names[0]} can't be read: ${(error as Error).message}`);
    }
  }

  /** To be called last. @returns warnings of the other parameters @throws NemconError if one must not be ignored */
  rest(refused: readonly string[]): string[] {
    const left = [...this.unread].map(([name, [written]]) => ({ name, written }));
    const weighty = left.find(({ name }) => WEIGHTY.test(name) || refused.map(plainName).includes(name));
    if (weighty !== undefined)
      throw badAddress(`${weighty.written} is not supported, and is too important to be ignored. Leave it out`);
    return left.map(({ written }) => `The parameter ${written} of the database's address has no effect.`);
  }
}

export function badAddress(why: string): NemconError {
  return new NemconError("CONFIG_INVALID", `The database's address: ${why} (docs/use/databases.md).`);
}

/** @throws NemconError */
export function portOf(text: string, usual: number): number {
  const port = text === "" ? usual : Number(text);
  if (Number.isInteger(port) && port > 0 && port < 65_536) return port;
  throw badAddress("a port is a number from 1 to 65535");
}

/** From the weakest. prefer: TLS if the server has it. require: TLS with any certificate. */
export const tlsModes = ["disable", "prefer", "require", "verify-ca", "verify-full"] as const;
export type TlsMode = (typeof tlsModes)[number];

export interface TlsChoice {
  readonly mode: TlsMode;
  /** Files. Without an authority, those that Node trusts count. */
  readonly authority: string | undefined;
  readonly certificate: string | undefined;
  readonly key: string | undefined;
  readonly passphrase: string | undefined;
}

/** @param host the name that the server's certificate must have */
export function tlsOptionsOf(
  { mode, authority, certificate, key, passphrase }: TlsChoice,
  host: string,
): ConnectionOptions {
  return {
    rejectUnauthorized: mode === "verify-ca" || mode === "verify-full",
    checkServerIdentity: (_, peer) => (mode === "verify-full" ? checkServerIdentity(host, peer) : undefined),
    ...(isIP(host) === 0 && { servername: host }),
    ...(authority !== undefined && { ca: readPemFile(authority) }),
    ...(certificate !== undefined && { cert: readPemFile(certificate) }),
    ...(key !== undefined && { key: readPemFile(key) }),
    ...(passphrase !== undefined && { passphrase }),
  };
}

/** Whether a connection has failed because the server's certificate did not pass. Drivers keep only Node's message. */
export function isUntrusted({ message }: Error): boolean {
  return /self.signed certificate|unable to (verify|get).*certificate|certificate (has|is not yet)|certificate's (altnames|CN)|is not cert's CN/i.test(
    message,
  );
}
