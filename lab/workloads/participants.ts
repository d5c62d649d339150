/** The names of the participants on which a workload runs. */

import { usage } from "../../runtime/base/errors/index.ts";
import { targetsIn } from "./script/script.ts";
import { wrongAt } from "./script/where.ts";

const USUAL_COUNT = 3;
/** A participant's name is also that of its files, and must differ from those of the cluster's other servers. */
const NAME = /^(?!(coordinator|acceptor)-\d+$)[A-Za-z][\w-]{0,39}$/;

const LETTERS = 26;

/** @throws NemconError USAGE */
export function bankNames(count: number): string[] {
  if (count > LETTERS) throw usage(`A development cluster has at most ${LETTERS} participants.`);
  return Array.from({ length: count }, (_, index) => `bank-${String.fromCharCode(97 + index)}`);
}

/**
 * @param count how many there shall be; null: as many as the workload needs
 * @returns those that an SQL file names, and then banks
 * @throws NemconError USAGE
 */
export function workloadParticipants(workload: string | null, count: number | null): string[] {
  const targets = workload?.endsWith(".sql") === true ? targetsIn(workload) : [];
  const named = targets.filter(({ name }) => name !== "all" && name !== "any");
  const banks = bankNames(count ?? USUAL_COUNT);
  // In a file that is written for the banks, any other name is a mistake, which the workload reports with its line.
  if (named.length === 0 || named.some(({ name }) => banks.includes(name))) return banks;
  const wrong = named.find(({ name }) => !NAME.test(name));
  if (wrong !== undefined) throw wrongAt(wrong.where, `a participant can't be called "${wrong.name}"`);
  const names = [...new Set(named.map(({ name }) => name))];
  if (count !== null && count < names.length)
    throw usage(`${workload} names ${names.length} participants, and --participants is ${count}: leave it out.`);
  return [...names, ...banks].slice(0, count ?? Math.max(2, names.length));
}
