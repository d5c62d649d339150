/** A repeated request may reach a worker in Python, which hashes its path as `urllib.parse.quote` writes it. */

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { fingerprintOf } from "../../../node/enlist/requests/keys/request.ts";

test.for([
  ["/orders/7:cancel?to=a@b", "/orders/7%3Acancel?to=a@b"],
  ["/%7eann/%c3%a4%", "/~ann/%C3%A4%25"],
])("%s counts as %s", ([target = "", normal]) => {
  expect(fingerprintOf({ method: "POST", target, contentType: "" }, Buffer.from("{}"))).toBe(
    hash("sha256", `POST ${normal}\n{}`),
  );
});
