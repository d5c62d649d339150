/** A sample of the cases of `nemcon bench`, in which each set-up and each call runs once. */

import { expect, test } from "vitest";
import { isMissing } from "../../support/database-servers.ts";
import { smoke } from "./smoke.ts";

test
  .skipIf(isMissing("postgres"))
  .each([
    "postgres-steps-http,postgres-submit-grpc-keyed,mysql-submit-http-x10,mariadb-steps-grpc,sqlite-submit-http-keyed",
    "messages-consume,messages-subscribe",
    "takeover-standby",
  ])("%s commit, and their data is right", async (names) => {
  const { figures, skipped } = await smoke("--only", names);
  expect([...figures, ...skipped].map(({ name }) => name).toSorted()).toEqual(names.split(",").toSorted());
});
