/** A pool whose route notes what it is asked to do, for the rules that hold on every route. */

import { expect } from "vitest";
import { Gate } from "../../../node/enlist/gate/gate.ts";
import type { EnlistOptions } from "../../../node/enlist/options.ts";
import type { DriverStatement, Loan, PartRoute } from "../../../node/enlist/core/ports.ts";
import type { EnlistedPool } from "../../../node/enlist/core/scope-ports.ts";
import { meaningOf } from "../../../node/enlist/routes/postgres/meaning.ts";
import { factsOf, postgres } from "../../../runtime/databases/sql/index.ts";

export const TICKET = `c.1~${"s".repeat(22)}`;
export const saying = (text: string): unknown => expect.stringContaining(text);
export const refuse = (): Promise<never> => Promise.reject(new Error("no"));

export function statementOf(text: string, values: readonly unknown[] = [], dialect = postgres): DriverStatement {
  const facts = factsOf(text, dialect);
  return { text, values, facts, meaning: meaningOf(text), runOn: async () => text, resultOf: (command) => command };
}

export function idleLoan(from = 1, to = Number.POSITIVE_INFINITY, isDestroyed = false): Loan {
  return { connection: null, period: { from, to, isDestroyed }, run: refuse, release: () => undefined };
}

export function recordingPool(options: EnlistOptions = {}, own: Partial<PartRoute> = {}) {
  const steps: string[] = [];
  const note = async (step: string) => void steps.push(step);
  const running =
    (how: string) =>
    async ({ text }: DriverStatement) => (await note(`${how} ${text}`), text);
  const pool: EnlistedPool = {
    gate: new Gate(options),
    options,
    openRoute: async (scope) => ({
      isolation: "repeatable read",
      connection: null,
      alone: running("alone"),
      within: running("within"),
      beside: async (statement) => ({ result: await running("beside")(statement) }),
      begin: () => note("begin"),
      setReadOnly: () => note("read only"),
      commit: () => note("commit").then(() => true),
      rollback: () => note("rollback"),
      end: () => note(scope.failure === null ? "prepared" : "rolled back"),
      hasCommitted: async () => true,
      ...own,
    }),
  };
  return { pool, steps };
}
