/** Commands in messages for people. */

/** A command to paste into a shell. Callers choose some names, so each word is quoted where it has to be. */
export function command(...words: readonly string[]): string {
  const quoted = (word: string): string => (/^[\w@:.,/-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);
  return ["nemcon", ...words.map(quoted)].join(" ");
}
