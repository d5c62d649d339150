/**
 * What a database server says of a failure for programs. It travels at the end of the failure's `detail`, which every
 * released node passes on and stores: so these bytes are a format, and only this file writes or parses them.
 */

export interface SqlFailure {
  /** The five characters by which the SQL standard names the kind of failure, such as 23505. */
  readonly sqlState?: string;
  /** The number of the error at MariaDB and MySQL, such as 1062. */
  readonly errorNumber?: number;
  /** The name of the constraint, or of the unique index, that was violated. */
  readonly constraint?: string;
}

/** Leaves room for the fields in the length at which a detail is cut. */
const MOST_CHARACTERS = 1_400;
const FIELDS = /\[SQLSTATE (\w{5})(?:, error (\d{1,6}))?(?:, constraint "((?:[^"]|"")*)")?\]/g;

export function sqlFailureText(message: string, { sqlState, errorNumber, constraint }: SqlFailure): string {
  const fields = [
    `SQLSTATE ${sqlState}`,
    ...(errorNumber === undefined ? [] : [`error ${errorNumber}`]),
    ...(constraint === undefined ? [] : [`constraint "${constraint.replaceAll('"', '""')}"`]),
  ];
  const short = message.length > MOST_CHARACTERS ? `${message.slice(0, MOST_CHARACTERS).toWellFormed()}…` : message;
  return `${short} [${fields.join(", ")}]`;
}

/** The last fields count: the server's message before them may repeat a caller's values. */
export function sqlFailureIn(detail: string): SqlFailure {
  const [, sqlState, errorNumber, constraint] = [...detail.matchAll(FIELDS)].at(-1) ?? [];
  return {
    ...(sqlState !== undefined && { sqlState }),
    ...(errorNumber !== undefined && { errorNumber: Number(errorNumber) }),
    ...(constraint !== undefined && { constraint: constraint.replaceAll('""', '"') }),
  };
}

/** The same for the `details` of an error, which are texts. */
export function sqlDetailsIn(detail: string): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(sqlFailureIn(detail)).map(([name, value]) => [name, String(value)]));
}
