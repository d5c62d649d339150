/** The names that the replicas of a coordinator share (docs/operate/deployment.md#replicas). */

/** New names are this with a number, and a certificate for it covers them all. */
export const POOL = "coordinator";

export function isOfPool(node: string): boolean {
  return node.startsWith(`${POOL}-`);
}
