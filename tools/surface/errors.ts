/** What programs branch on when something fails: each reason's gRPC status, exit code, and whether to try again. */

import { moduleOf } from "./checkout.ts";
import { withDefault, type Surface } from "./shape.ts";

interface ErrorsModule {
  readonly reasons: Readonly<Record<string, { code: number; exit: number; retryable: boolean }>>;
}

export async function errorsOf(checkout: string): Promise<Surface> {
  const { reasons } = await moduleOf<ErrorsModule>(checkout, "runtime/errors/index.ts");
  const entries = Object.entries(reasons).map(([reason, { code, exit, retryable }]) => [
    reason,
    withDefault("error", `status ${code}, exit code ${exit}${retryable ? ", retryable" : ""}`),
  ]);
  return { members: Object.fromEntries(entries) };
}
