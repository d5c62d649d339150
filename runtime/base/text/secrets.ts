/** Hides secrets in a wrong value. It has no known form, so whatever may be an account or a parameter is hidden. */

/** Up to the colon after a user's name, or the first equals sign. */
const START = /^(?:[\w+.:-]+:\/\/)?[^:=]*[:=]/;

export function withoutSecrets(text: string): string {
  const start = START.exec(text)?.[0] ?? text;
  const [at, equals] = [text.lastIndexOf("@"), text.indexOf("=")];
  if (at < start.length) return text.replace(/=.*/s, "=***");
  // Either sign may be part of a password.
  if (equals >= 0 && equals < at) return `${start}***`;
  return `${start}***${text.slice(at).replace(/=.*/s, "=***")}`;
}
