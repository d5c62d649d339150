/** What a convoy costs on MariaDB. The tests on real servers say what it keeps apart. */

import { expect, test } from "vitest";
import { MariadbConvoys } from "../../../../participant/resources/mariadb/convoys.ts";
import { translatorFor } from "../../../../participant/resources/mariadb/statements.ts";

const member = (statement: string) => [translatorFor()({ kind: "sql", statement, parameters: [], expectRows: null })];

test("nothing runs after a member that has only read and updated", () => {
  const convoys = new MariadbConvoys(() => false);
  for (const text of ["UPDATE account SET balance = 1", "SELECT 1"]) expect(convoys.between(member(text))).toEqual([]);
});

test.each([false, true])("no statement after a member costs a round trip; on MySQL: %s", (isMysql) => {
  const convoys = new MariadbConvoys(() => isMysql);
  const added = [...convoys.between(member("INSERT INTO item VALUES ()")), ...convoys.obstacles()];
  expect(added).toMatchObject([{ isSentEarly: true }, { isSentEarly: true }]);
});
