import { expect, test } from "vitest";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { withRestoreAdvice } from "../../../runtime/server/restore-advice.ts";

test("a node that was replaced is told how to restore its files, in case its successor is lost too", () => {
  const refused = { role: "coordinator", node: "c", cluster: "shop", file: "data/c/journal.db" } as const;
  const error = withRestoreAdvice(new NemconError("NODE_REPLACED", "c was replaced."), refused);
  expect(error.reason).toBe("NODE_REPLACED");
  expect(error.message).toMatch(/lost too.*: nemcon operator restore data\/c --node c --cluster shop$/);
});
