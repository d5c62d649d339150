/** Public API: text as people and their programs write it. */

export { duration, risksOf } from "./acts.ts";
export { STANDBYS_FIRST } from "./advice.ts";
export { command } from "./command-line.ts";
export { charsetOf, decodeText, WrongEncoding } from "./encoding.ts";
export { readPemFile, readTextFile } from "./files.ts";
export { withoutSecrets } from "./secrets.ts";
export { bytesIn, millisecondsIn } from "./units.ts";
export { priorityPrefix } from "./journald.ts";
