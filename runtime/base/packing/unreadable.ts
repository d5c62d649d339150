/** Thrown for bytes that no version of nemcon has written. */
export class UnreadableBytes extends Error {
  override readonly name = "UnreadableBytes";
}
