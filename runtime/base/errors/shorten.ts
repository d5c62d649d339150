/** Shortens error texts: a database may repeat a very long statement in its message. */

/** The limit for a message or a detail, in characters. HTTP/2 servers end the connection above 64 KiB of trailers. */
const MOST = 2_048;

/** Cuts a text that is too long for an error, and adds how many characters are missing. */
export function shorten(text: string): string {
  if (text.length <= MOST) return text;
  const rest = text.length - MOST;
  return `${text.slice(0, MOST).toWellFormed()}… (${rest} more characters)`;
}
