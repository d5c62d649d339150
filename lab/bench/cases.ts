/** The list of cases, and how names choose from it. */

import { matchesGlob } from "node:path";
import { directCases } from "./direct/cases.ts";
import { familyOf, type BenchCase } from "./harness/case.ts";
import { messageCases } from "./messages/cases.ts";
import { productionCases } from "./production/cases.ts";
import { takeoverCases } from "./production/takeovers.ts";
import { stackCases } from "./stacks/cases.ts";
import { django } from "./stacks/django/stack.ts";
import { go } from "./stacks/go/stack.ts";
import { laravel } from "./stacks/laravel/stack.ts";
import { node } from "./stacks/node/stack.ts";
import { rails } from "./stacks/rails/stack.ts";
import { spring } from "./stacks/spring/stack.ts";
import { tpccCases } from "./tpcc/cases.ts";

export const allCases: readonly BenchCase[] = [
  ...productionCases,
  ...stackCases(node),
  ...stackCases(django),
  ...stackCases(rails),
  ...stackCases(laravel),
  ...stackCases(spring),
  ...stackCases(go),
  ...(["postgres", "mysql", "mariadb", "sqlite"] as const).flatMap(directCases),
  ...messageCases,
  ...takeoverCases,
  ...tpccCases,
];

/** @param word the name of a case, of one of its figures or of a family, or a pattern with `*` */
export function casesNamed(word: string): BenchCase[] {
  return allCases.filter((each) => matchesGlob(each.name, word) || [familyOf(each), each.reruns?.name].includes(word));
}
