/** The free space that the message about a full disk names. */
import { expect, test } from "vitest";
import { shortageText } from "../../../runtime/engine/index.ts";

test("free space is rounded down to a tenth of a MiB, so that it never seems enough", () => {
  const wantedBytes = 64 * 1024 * 1024;
  expect(shortageText("P1", { freeBytes: wantedBytes - 1, wantedBytes })).toMatch(
    /P1 .* 63\.9 MiB are free.* need 64 MiB/,
  );
});
