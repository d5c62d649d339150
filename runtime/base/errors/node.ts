/** Checks the version of Node.js: with an older one the database driver can crash without a message. */

const OLDEST = 26;

/** The problem with a version such as "v24.2.0", as text; null: the version works. */
export function troubleWithNode(version: string): string | null {
  return Number.parseInt(version.slice(1), 10) >= OLDEST
    ? null
    : `${version} is too old: install Node ${OLDEST} or newer`;
}
