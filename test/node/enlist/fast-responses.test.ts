/** A held response must not become a dictionary in V8, which slows all of Node's code that touches it. */

import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("held responses and their socket keep fast properties, and show Node's flags once they are sent", () => {
  const program = `
    import { createServer } from "node:http";
    import { HeldResponse } from "${new URL("../../../node/enlist/requests/held-response.ts", import.meta.url).href}";
    const server = createServer((request, response) => {
      const held = new HeldResponse(response, { onEnd: () => setImmediate(() => held.send()) });
      response.end("a").on("finish", () =>
        console.log("%s %s %s", %HasFastProperties(response), %HasFastProperties(request.socket), response.writableEnded));
    }).listen(0, "127.0.0.1", async () => {
      for (let count = 0; count < 3; count += 1) await (await fetch("http://127.0.0.1:" + server.address().port)).text();
      server.close().closeAllConnections();
    });`;
  const flags = ["--allow-natives-syntax", "--input-type=module"];
  expect(execFileSync(process.execPath, flags, { input: program, encoding: "utf8" })).toBe(
    "true true true\n".repeat(3),
  );
});
