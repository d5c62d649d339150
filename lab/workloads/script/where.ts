/** A position in a workload file, and the error that names it. */

import { NemconError } from "../../../runtime/base/errors/index.ts";

export interface Where {
  readonly file: string;
  /** The first line is 1. */
  readonly line: number;
}

export function wrongAt({ file, line }: Where, what: string): NemconError {
  return new NemconError("USAGE", `${file}:${line}: ${what}`);
}
