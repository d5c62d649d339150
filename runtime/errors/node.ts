/** Checks the version of Node.js: with an older one the database driver crashes without a message. */

/** The problem with a version such as "v20.20.2", as text; null: the version works. */
export function troubleWithNode(version: string): string | null {
  const [major = 0, minor = 0] = version.replace(/^v/, "").split(".").map(Number);
  // The driver needs Node-API 10, which Node 23 has since 23.6.
  const [oldestMajor, oldestMinor] = major === 23 ? [23, 6] : [22, 18];
  if (major > oldestMajor || (major === oldestMajor && minor >= oldestMinor)) return null;
  return `${version} is too old: nemcon needs Node ${oldestMajor}.${oldestMinor} or newer to open a database`;
}
