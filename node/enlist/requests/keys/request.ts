/** What identifies a request with the header Idempotency-Key: its key and user, and a fingerprint of its content. */

import { createHash } from "node:crypto";

export const KEY_HEADER = "idempotency-key";

export interface RequestContent {
  readonly method: string;
  /** The path with the query. */
  readonly target: string;
  readonly contentType: string;
}

/** The IETF's draft quotes the key, and most clients do not. @returns null: the header is malformed */
export function keyIn(header: string): string | null {
  const key = /^"((?:[^"\\]|\\["\\])*)"$/.exec(header)?.[1]?.replaceAll(/\\(.)/g, "$1") ?? header;
  return /^[ -~]{1,256}$/.test(key) ? key : null;
}

/** The user may be a credential, so only a hash leaves the process. A key has no line break, so no two pairs look alike. */
export function storedKeyOf(key: string, user: string): string {
  return `http:${createHash("sha256").update(`${key}\n${user}`).digest("hex")}`;
}

export function fingerprintOf({ method, target, contentType }: RequestContent, body: Buffer): string {
  const hash = createHash("sha256").update(`${method} ${target.replace(/^[^?]*/, normalPath)}\n`);
  const boundary = /^multipart\/.*;\s*boundary="?([^";]+)/i.exec(contentType)?.[1];
  if (boundary === undefined) return hash.update(body).digest("hex");
  // Clients draw a new boundary each time that they send a form.
  return hash.update(body.toString("latin1").replaceAll(boundary, ""), "latin1").digest("hex");
}

/** Python's servers only tell the decoded path, so both libraries escape it anew, in the same way. */
function normalPath(path: string): string {
  return path.replaceAll(/%([\da-f]{2})|[^\w.~/-]/gi, (found, escaped?: string) => {
    const code = escaped === undefined ? found.charCodeAt(0) : Number.parseInt(escaped, 16);
    const letter = String.fromCharCode(code);
    return /[\w.~/-]/.test(letter) ? letter : `%${code.toString(16).toUpperCase().padStart(2, "0")}`;
  });
}
