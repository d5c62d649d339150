/** The outbox table as the manual defines it. */

import { examplesOf } from "./manual/page.ts";

const MARKS = { sqlite: "AUTOINCREMENT", postgres: "IDENTITY", mariadb: "AUTO_INCREMENT" };

export function outboxDefinition(dialect: keyof typeof MARKS): string {
  const definitions = examplesOf("docs/use/outbox.md#sending").flatMap(
    (text) => text.match(/CREATE TABLE[^;]*;/g) ?? [],
  );
  return definitions.find((each) => each.includes(MARKS[dialect]))!;
}
