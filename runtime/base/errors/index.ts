/** Public API: the error class, its reasons, and what abort reasons mean. */

export { aborts, type AbortEntry } from "./aborts.ts";
export { checkArray, checkFunction, checkName, checkTime, invalidArgument, usage } from "./arguments.ts";
export { code, exit, type Code, type ExitCode } from "./codes.ts";
export { errorDomain, NemconError, type ErrorOptions } from "./error.ts";
export { isError, shareAcrossCopies } from "./identity.ts";
export { isReason, reasons, type Reason, type ReasonEntry } from "./reasons.ts";
export { checkFileFormat, newerFormatText, withoutFileFormat, WRITTEN_BY_NEWER } from "./newer-format.ts";
export { troubleWithNode } from "./node.ts";
export { sqlDetailsIn, sqlFailureIn, sqlFailureText, type SqlFailure } from "./sql-failure.ts";
export { shorten } from "./shorten.ts";
export { suggestion } from "./suggest.ts";
export { reasonForAbort } from "./refusal.ts";
