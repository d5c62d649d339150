/** The address of a MariaDB or MySQL database, as their clients, the drivers of Node, Python, Go and Java, and Prisma write it. */

import {
  AddressReader,
  badAddress,
  portOf,
  tlsModes,
  type TlsChoice,
  type TlsMode,
} from "../../../runtime/databases/drivers/index.ts";

export interface MariadbAddress {
  readonly host: string;
  readonly port: number;
  /** The file of a socket, in place of host and port. */
  readonly socket: string | undefined;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly tls: TlsChoice;
  /** Without TLS, MySQL takes a password only encrypted by its RSA key. true: the server is asked for that key. */
  readonly publicKey: string | boolean;
  /** Whether a caller's UPDATE counts the rows that it has found, and not only those that it has changed. */
  readonly foundRows: boolean;
  /** Statements that set a session up as the address says. */
  readonly setUp: readonly string[];
  readonly warnings: readonly string[];
}

/** @throws NemconError CONFIG_INVALID */
export function readAddress(text: string): MariadbAddress {
  const address = new AddressReader(text);
  const { parts } = address;
  const [{ host, port } = { host: "", port: "" }, ...others] = parts.hosts;
  if (others.length > 0) throw badAddress("it has several hosts. Name the one that takes writes, or a proxy");
  const database = address.text("database") ?? parts.database;
  if (database === "") throw badAddress("it names no database. Write it as mariadb://USER@HOST/NAME");
  address.choice("useUnicode", { true: true, yes: true });
  address.choice("auth_plugin", { caching_sha2_password: true, mysql_native_password: true });
  const asksForKey = address.flag("allowPublicKeyRetrieval") ?? address.flag("get-server-public-key") ?? true;
  return {
    host: address.text("host") ?? (host || "localhost"),
    port: portOf(address.text("port") ?? port, 3306),
    socket: address.text("socketPath", "socket", "unix_socket", "localSocket")?.replace(/^\((.*)\)$/, "$1"),
    user: address.text("user") ?? parts.user,
    password: address.text("password") ?? (parts.password || (process.env["MYSQL_PWD"] ?? "")),
    database,
    tls: tlsOf(address),
    publicKey: address.file("server-public-key-path", "cachingRsaPublicKey", "serverRSAPublicKeyFile") ?? asksForKey,
    foundRows: address.choice("rowCount", { found: true, changed: false }) ?? true,
    setUp: setUpOf(address),
    warnings: address.rest(["read_default_file"]),
  };
}

/** Where several parameters ask for TLS, the strictest counts. */
function tlsOf(address: AddressReader): TlsChoice {
  const key = address.file("ssl-key");
  const given = address.file("ssl-cert");
  // To Prisma sslcert is the authority.
  const authority = address.file("ssl-ca", "sslrootcert", "serverSslCert") ?? (key === undefined ? given : undefined);
  const ifSet = (name: string, mode: TlsMode): TlsMode | undefined => (address.flag(name) === true ? mode : undefined);
  const required = authority === undefined ? "require" : "verify-ca";
  const switches = { true: "verify-full", 1: "verify-full", false: "disable", 0: "disable" } as const;
  const asked = [
    address.choice<TlsMode>("ssl-mode", {
      ...({ DISABLED: "disable", PREFERRED: "prefer", REQUIRED: required, VERIFY_CA: "verify-ca" } as const),
      ...({ VERIFY_IDENTITY: "verify-full", "verify-full": "verify-full" } as const),
      ...({ disable: "disable", prefer: "prefer", require: required, trust: "require" } as const),
    }),
    address.choice<TlsMode>("ssl", {
      ...switches,
      '{"rejectUnauthorized":true}': "verify-full",
      '{"rejectUnauthorized":false}': "require",
    }),
    address.choice<TlsMode>("tls", { ...switches, "skip-verify": "require", preferred: "prefer" }),
    address.choice<TlsMode>("sslaccept", { strict: "verify-full", accept_invalid_certs: "require" }),
    ...["useSSL", "requireSSL"].map((name) => ifSet(name, required)),
    ...["verifyServerCertificate", "ssl_verify_cert"].map((name) => ifSet(name, "verify-ca")),
    ...["ssl-verify-server-cert", "ssl_verify_identity", "ssl_check_hostname"].map((name) =>
      ifSet(name, "verify-full"),
    ),
  ];
  const byFiles = authority === undefined && key === undefined ? "disable" : required;
  const mode = tlsModes.findLast((each) => asked.includes(each)) ?? byFiles;
  return { mode, authority, certificate: key === undefined ? undefined : given, key, passphrase: undefined };
}

function setUpOf(address: AddressReader): string[] {
  const quoted = (name: string, value: string): string => {
    const bare = value.replace(/^'(.*)'$/, "$1");
    if (/['\\]/.test(bare)) throw badAddress(`${name} has a quote or a backslash`);
    return `'${bare}'`;
  };
  // Text travels as UTF-8 in any case, and the server converts it to each column's character set.
  const charset = address.text("charset", "characterEncoding") ?? "";
  const collation = address.text("collation", "connectionCollation") ?? (charset.includes("_") ? charset : undefined);
  const zone = address
    .text("time_zone", "timezone")
    ?.replace(/^Z$|^UTC$/, "+00:00")
    .replace(/^ /, "+");
  const [mode, variables] = [address.text("sql_mode"), address.text("sessionVariables")];
  if (collation !== undefined && !/^utf8mb4_/i.test(collation))
    throw badAddress(`the collation ${collation} is not one of utf8mb4, in which text is sent`);
  return [
    ...(collation === undefined ? [] : [`SET NAMES utf8mb4 COLLATE ${quoted("collation", collation)}`]),
    ...(zone === undefined || /^(local|auto)$/.test(zone) ? [] : [`SET time_zone = ${quoted("time_zone", zone)}`]),
    ...(mode === undefined ? [] : [`SET sql_mode = ${quoted("sql_mode", mode)}`]),
    ...(variables === undefined ? [] : [`SET ${variables}`]),
    ...[address.text("init_command", "initSql") ?? []].flat(),
  ];
}
