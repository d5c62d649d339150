/** Public API: the log of a process. */

export { Lines } from "./lines.ts";
export { openLog, silentLog, type Log, type LogOptions, type OpenLog } from "./logger.ts";
