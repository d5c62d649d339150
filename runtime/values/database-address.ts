/** What a participant's `database` names. */

export type DatabaseKind = "sqlite" | "postgres" | "mariadb" | "http";

const kinds: Readonly<Record<string, DatabaseKind>> = {
  "postgres:": "postgres",
  "postgresql:": "postgres",
  "mariadb:": "mariadb",
  "mysql:": "mariadb",
  "http:": "http",
  "https:": "http",
};

export function isUrl(text: string): boolean {
  return /^[A-Za-z][\w+.:-]+:\/\//.test(text);
}

export function databaseKindOf(database: string): DatabaseKind {
  return (isUrl(database) ? kinds[URL.parse(database)?.protocol ?? ""] : undefined) ?? "sqlite";
}

/** For logs and messages; the address need not be valid. */
export function withoutPassword(database: string): string {
  if (!isUrl(database)) return database;
  return database.replaceAll(/([?&]\w*password=)[^&]*/gi, "$1***").replace(/(:\/\/[^:/]*:).*@/, "$1***@");
}
