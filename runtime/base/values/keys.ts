/**
 * Idempotency keys that carry the time when they were made: `key-` and a UUID of version 7. A participant deletes keys
 * after a day. It remembers up to which time it has deleted such keys, and refuses an older one that it does not know:
 * the request may have been carried out.
 */

import { randomUUID } from "node:crypto";

const FORM = /^key-([0-9a-f]{8})-([0-9a-f]{4})-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;

/** A new idempotency key. Store it with the request that it names, so that a repeated request has the same one. */
export function newKey(): string {
  const time = Date.now().toString(16).padStart(12, "0");
  // The rest is random, as in a UUID of version 4.
  return `key-${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

/** When a key was made, in milliseconds since 1970; null: it does not say. */
export function timeOfKey(key: string): number | null {
  const parts = FORM.exec(key);
  return parts === null ? null : Number.parseInt(`${parts[1]}${parts[2]}`, 16);
}
