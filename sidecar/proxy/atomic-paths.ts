/** Which requests begin a transaction. A request that is missed commits alone, so every doubt counts as a match. */

import { posix } from "node:path";
import { unescape } from "node:querystring";
import { mayWrite } from "../../runtime/base/values/index.ts";

export class AtomicPaths {
  private readonly prefixes: readonly string[];
  private readonly exceptions: readonly string[];

  constructor(prefixes: readonly string[], exceptions: readonly string[] = []) {
    this.prefixes = prefixes.map(prefixOf);
    this.exceptions = exceptions.map(prefixOf);
  }

  /** All methods but the safe ones count alike, since a form's field can override POST. */
  has(method: string, target: string): boolean {
    if (!mayWrite(method)) return false;
    const path = unescape(target.replace(/^[a-z][\w+.-]*:\/\/[^/?]*/i, "").replace(/\?.*/s, ""));
    // Servers differ in whether they resolve dot segments, and some take the first segment after // for a host.
    const spellings = [withSlashes(path), normalized(path), normalized(path.replace(/^\/\/+[^/]*/, ""))];
    return this.prefixes.some((prefix) => spellings.some((spelling) => this.matches(spelling, prefix)));
  }

  /** An exception covers whole segments, also with a format such as .json, and holds only against shorter prefixes. */
  private matches(path: string, prefix: string): boolean {
    const excepts = (each: string): boolean =>
      each.length > prefix.length && path.startsWith(each) && /^(?:$|\/|\.\w+$)/.test(path.slice(each.length));
    return path.startsWith(prefix) && !this.exceptions.some(excepts);
  }
}

/** Frameworks send /orders to the handler of /orders/. */
export function prefixOf(written: string): string {
  return normalized(unescape(written)).replace(/\/$/, "");
}

/** Servlet containers ignore what follows a semicolon in each segment. */
function withSlashes(path: string): string {
  return `/${path}`
    .replaceAll(/;[^/]*/g, "")
    .replaceAll(/[\\/]+/g, "/")
    .toLowerCase();
}

function normalized(path: string): string {
  return posix.normalize(withSlashes(path));
}
