/** The messages for which an unreliable consumer always fails. Each has a good message before and behind it in its key. */

export const POISONED_KEYS = ["p1", "p2", "p3"];

export function isPoison([key, n]: readonly unknown[]): boolean {
  return POISONED_KEYS.includes(String(key)) && n === 2;
}
