/**
 * What a participant's `database` names, and the parts of its address. `URL` and the drivers' parsers are no help here:
 * they refuse several hosts, a user without a host, and characters that people leave unescaped in passwords.
 */

export type DatabaseKind = "sqlite" | "postgres" | "mariadb" | "application";

export interface AddressFields {
  /** Empty, like the others, where the address names none. */
  readonly user: string;
  readonly password: string;
  readonly hosts: readonly { readonly host: string; readonly port: string }[];
  readonly database: string;
  readonly parameters: readonly (readonly [name: string, value: string])[];
}

/** With the forms of JDBC, SQLAlchemy, Rails and Django. */
const schemes: readonly (readonly [RegExp, DatabaseKind])[] = [
  [/^(jdbc:)?(postgres|postgresql|postgis|pgsql)(\+\w+)?:\/\//i, "postgres"],
  [/^(jdbc:)?(mariadb|mysql|mysql2|trilogy)(\+\w+)?:\/\//i, "mariadb"],
  [/^(http|grpc)s?:\/\//i, "application"],
];
const SCHEME = /^[A-Za-z][\w+.:-]+:\/\//;
/** libpq's other form: `host=db user=app dbname=shop`. */
const KEYWORDS = /^\s*(host|hostaddr|port|dbname|user|password|sslmode|service)\s*=[^;]*$/;
const KEYWORD = /(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))/g;
/** Go's form for MySQL: `app:secret@tcp(db:3306)/shop`. */
const GO = /^(?<account>.*@)?(?<network>tcp|unix)\((?<place>[^)]*)\)(?<rest>\/.*)$/;
/** The form of ADO.NET and ODBC, which names no kind of database. */
const PAIRS = /^\s*(host|server|data source|driver|user ?id|username|database)\s*=.*;/i;

/** Whether the text is an address, and no path. */
export function isUrl(text: string): boolean {
  return [SCHEME, KEYWORDS, GO, PAIRS].some((form) => form.test(text));
}

/** Of an address that is none of these: `sqlite`. */
export function databaseKindOf(database: string): DatabaseKind {
  if (SCHEME.test(database)) return schemes.find(([scheme]) => scheme.test(database))?.[1] ?? "sqlite";
  return KEYWORDS.test(database) ? "postgres" : GO.test(database) ? "mariadb" : "sqlite";
}

/** Whether an application with this address is called over gRPC. */
export function isGrpcAddress(database: string): boolean {
  return /^grpcs?:\/\//i.test(database);
}

/** @returns null: it can't be split */
export function splitAddress(address: string): AddressFields | null {
  if (SCHEME.test(address)) return splitUrl(address.replace(SCHEME, ""));
  if (KEYWORDS.test(address)) {
    if (address.replaceAll(KEYWORD, "").trim() !== "") return null;
    const parameters = [...address.matchAll(KEYWORD)].map(
      ([, name = "", quoted, bare = ""]) => [name, (quoted ?? bare).replaceAll(/\\(.)/g, "$1")] as const,
    );
    return { user: "", password: "", hosts: [], database: "", parameters };
  }
  const { account = "", network, place = "", rest = "" } = GO.exec(address)?.groups ?? {};
  const parts = splitUrl((network === "tcp" ? place : "") + rest);
  if (network === undefined || parts === null) return null;
  const socket = network === "unix" ? [["socket", place] as const] : [];
  return { ...parts, ...accountOf(account.slice(0, -1)), parameters: [...socket, ...parts.parameters] };
}

const PLACE = /^(?:\[(?<bracketed>[^\]]*)\]|(?<plain>[^:[\]@#\s]*))(?::(?<port>\d{0,5}))?$/;
const URL_PARTS = /^(?<places>[^/?]*)(?:\/(?<database>[^?@]*))?(?:\?(?<query>.*))?$/s;

/** The account ends at the first `@` after which a valid rest follows, so that a password may have `@`, `/` and `?`. */
function splitUrl(text: string): AddressFields | null {
  const isQueryFirst = /^[^@]*\?[^@]*=/.test(text);
  const signs = [...text.matchAll(/@/g)].map(({ index }) => index);
  for (const at of isQueryFirst || signs.length === 0 ? [-1, ...signs] : signs) {
    const { places: written, database = "", query = "" } = URL_PARTS.exec(text.slice(at + 1))?.groups ?? {};
    const places = written?.split(",").map((place) => PLACE.exec(place)?.groups);
    if (places?.every((place) => place !== undefined) !== true || /(^|&)[^=&]*@/.test(query)) continue;
    const { user, password } = accountOf(text.slice(0, Math.max(0, at)));
    const hosts = places.map(({ bracketed, plain = "", port = "" }) => ({ host: decoded(bracketed ?? plain), port }));
    const parameters = query
      .split("&")
      .filter((pair) => pair !== "")
      .map((pair) => splitAt(pair.replaceAll("+", " "), "="))
      .map(([name, value]) => [decoded(name), decoded(value)] as const);
    const named = written === "" ? [] : hosts;
    return { user: decoded(user), password: decoded(password), hosts: named, database: decoded(database), parameters };
  }
  return null;
}

function accountOf(account: string): Pick<AddressFields, "user" | "password"> {
  const [user, password] = splitAt(account, ":");
  return { user, password };
}

function splitAt(text: string, sign: string): readonly [string, string] {
  const at = text.indexOf(sign);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

/** A text with a percent sign that begins no escape was not escaped. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** For logs and messages; the address need not be valid. */
export function withoutPassword(database: string): string {
  if (!isUrl(database)) return database;
  // An application's user, and any parameter of its query, may be a key.
  if (databaseKindOf(database) === "application")
    return database.replace(/:\/\/.*@/s, "://***@").replace(/\?.*/s, "?***");
  const withoutParameter = database.replaceAll(/([?&; ]\w*(?:password|pwd)\d?=)[^&]*/gi, "$1***");
  if (SCHEME.test(database)) return withoutParameter.replace(/(:\/\/[^:]*:).*@/s, "$1***@");
  if (PAIRS.test(database)) return database.replace(/((?:password|pwd)\s*=).*/is, "$1***");
  if (!KEYWORDS.test(database)) return withoutParameter.replace(/:.*@/s, ":***@");
  const hidden = (whole: string, name: string): string => (name.endsWith("password") ? `${name}=***` : whole);
  return splitAddress(database) === null
    ? database.replace(/(password\s*=).*/s, "$1***")
    : database.replaceAll(KEYWORD, hidden);
}
