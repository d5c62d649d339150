/** The address of a PostgreSQL database, as libpq, node-postgres, JDBC, Prisma and SQLAlchemy write it. */

import { AddressReader, badAddress, portOf, type TlsChoice, type TlsMode } from "./address.ts";
import { CONNECT_MS } from "./driver.ts";

export interface PostgresHost {
  /** A name, an IP address, or the folder of a socket. */
  readonly host: string;
  readonly port: number;
  /** The name that its certificate must have. */
  readonly name: string;
}

export interface PostgresAddress {
  /** The first one that takes writes counts. */
  readonly hosts: readonly PostgresHost[];
  /** Empty, like the next two: PGUSER, PGPASSWORD or the password file, and PGDATABASE apply. */
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly tls: TlsChoice;
  readonly needsChannelBinding: boolean;
  readonly connectMs: number;
  /** Settings of each session. */
  readonly settings: Readonly<Record<string, string>>;
  /** The words of `options` that are no settings, such as the endpoint at a hosting provider. */
  readonly switches: readonly string[];
  readonly warnings: readonly string[];
}

const environment = Object.entries({
  PGOPTIONS: "options",
  PGSSLMODE: "sslmode",
  PGSSLROOTCERT: "sslrootcert",
  PGSSLCERT: "sslcert",
  PGSSLKEY: "sslkey",
  PGSSLCRL: "sslcrl",
  PGCHANNELBINDING: "channel_binding",
  PGREQUIREAUTH: "require_auth",
  PGGSSENCMODE: "gssencmode",
  PGTARGETSESSIONATTRS: "target_session_attrs",
  PGCONNECT_TIMEOUT: "connect_timeout",
});

/** @throws NemconError CONFIG_INVALID */
export function readAddress(text: string): PostgresAddress {
  const address = new AddressReader(text, environment);
  const { parts } = address;
  const { settings, switches } = optionsOf(address.text("options") ?? "");
  const [schema, schemas] = [address.text("schema"), address.text("currentSchema", "search_path")];
  const given = {
    search_path: schema === undefined ? schemas : `"${schema.replaceAll('"', '""')}"`,
    timezone: address.text("timezone"),
    idle_in_transaction_session_timeout: address.text("idle_in_transaction_session_timeout"),
  };
  for (const [name, value] of Object.entries(given)) if (value !== undefined) settings[name] = value;
  // A participant writes, whatever the address would put up with.
  address.choice("target_session_attrs", { any: true, "read-write": true, primary: true });
  address.choice("targetServerType", { any: true, primary: true, master: true, preferPrimary: true });
  address.choice("gssencmode", { disable: true, prefer: true });
  address.choice("load_balance_hosts", { disable: true, random: true });
  const tls = tlsOf(address);
  const isDirect = address.choice("sslnegotiation", { postgres: false, direct: true }) === true;
  if (isDirect && (tls.mode === "disable" || tls.mode === "prefer"))
    throw badAddress("sslnegotiation=direct demands TLS. Add sslmode=verify-full");
  if (process.env["PGSERVICE"] && parts.hosts.length === 0 && parts.parameters.length === 0)
    throw badAddress("PGSERVICE is not supported. Name the host in the address");
  const seconds = Number(address.text("connect_timeout"));
  return {
    hosts: hostsOf(address),
    user: address.text("user") ?? parts.user,
    password: address.text("password") ?? parts.password,
    database: address.text("dbname", "database") ?? parts.database,
    tls,
    needsChannelBinding: address.choice("channel_binding", { disable: false, prefer: false, require: true }) ?? false,
    connectMs: seconds > 0 ? 1_000 * Math.min(seconds, 3_600) : CONNECT_MS,
    settings,
    switches,
    warnings: address.rest(["service", "passfile"]),
  };
}

function hostsOf(address: AddressReader): PostgresHost[] {
  const { hosts } = address.parts;
  const listOf = (name: string, own: readonly string[], variable: string): readonly string[] =>
    address.text(name)?.split(",") ?? (own.some(Boolean) ? own : (process.env[variable] ?? "").split(","));
  const [ownNames, ownPorts] = [hosts.map(({ host }) => host), hosts.map(({ port }) => port)];
  const [names, ports] = [listOf("host", ownNames, "PGHOST"), listOf("port", ownPorts, "PGPORT")];
  const numbers = address.text("hostaddr")?.split(",") ?? [];
  const count = Math.max(names.length, numbers.length);
  if (ports.length > 1 && ports.length !== count) throw badAddress(`it has ${count} hosts and ${ports.length} ports`);
  return Array.from({ length: count }, (_, at) => {
    const host = numbers[at] || names[at] || "localhost";
    return { host, name: names[at] || host, port: portOf(ports[at] ?? ports[0] ?? "", 5432) };
  });
}

function tlsOf(address: AddressReader): TlsChoice {
  const isSystems = address.parts.parameters.some(([name, value]) => name === "sslrootcert" && value === "system");
  const root = isSystems ? void address.text("sslrootcert") : address.file("sslrootcert");
  const [given, key] = [address.file("sslcert"), address.file("sslkey")];
  // To Prisma sslcert is the authority.
  const [authority, certificate] = key === undefined ? [root ?? given, undefined] : [root, given];
  // To node-postgres require means verify-full, unless the address asks for libpq's meaning.
  const required = address.flag("uselibpqcompat") !== true ? "verify-full" : authority ? "verify-ca" : "require";
  const modes = {
    disable: "disable",
    allow: "prefer",
    prefer: "prefer",
    require: required,
    "no-verify": "require",
  } as const;
  const byMode = address.choice<TlsMode>("sslmode", {
    ...modes,
    "verify-ca": "verify-ca",
    "verify-full": "verify-full",
  });
  const on = { true: "verify-full", 1: "verify-full", require: "verify-full", "no-verify": "require" } as const;
  const bySwitch = address.choice<TlsMode>("ssl", { ...on, false: "disable", 0: "disable", disable: "disable" });
  const byFiles = isSystems || authority !== undefined || key !== undefined ? "verify-full" : "disable";
  const byVariable = process.env["PGREQUIRESSL"] === "1" ? required : undefined;
  // PGSSLMODE gives way to the address, and a preference to a demand.
  const hasMode = address.parts.parameters.some(([name]) => /^ssl[-_]?mode$/i.test(name));
  const mode =
    (hasMode && (byMode !== "prefer" || bySwitch === "disable") ? byMode : (bySwitch ?? byMode)) ??
    byVariable ??
    byFiles;
  const accepted = address.choice<TlsMode>("sslaccept", { strict: "verify-full", accept_invalid_certs: "require" });
  const trusting = address.choice<TlsMode>("sslfactory", { "org.postgresql.ssl.NonValidatingFactory": "require" });
  const passphrase = address.text("sslpassword");
  return {
    mode: accepted ?? (mode === "disable" ? mode : (trusting ?? mode)),
    authority,
    certificate,
    key,
    passphrase,
  };
}

/** Splits `options` as the server does: at spaces, which a backslash keeps. */
function optionsOf(options: string): { settings: Record<string, string>; switches: string[] } {
  const words = options.match(/(?:\\.|[^\s\\])+/g) ?? [];
  const [settings, switches]: [Record<string, string>, string[]] = [{}, []];
  while (words.length > 0) {
    const word = words[0] === "-c" ? words.splice(0, 2).join("") : (words.shift() ?? "");
    const [, name, value = ""] = /^(?:-c|--)([\w.-]+)=(.*)$/.exec(word) ?? [];
    if (name === undefined) switches.push(word);
    else settings[name.replaceAll("-", "_").toLowerCase()] = value.replaceAll(/\\(.)/g, "$1");
  }
  return { settings, switches };
}
