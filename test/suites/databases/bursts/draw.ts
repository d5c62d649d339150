/** Draws bursts of transactions. Each burst has few kinds of work, so that one which stops convoys hides no other. */

import { randomFor, type SeededRandom } from "../../../../lab/random.ts";
import { ACCOUNTS, servers, statementsByState, type migrations, type Server } from "./schemas.ts";

export interface DrawnStatement {
  readonly sql: string;
  readonly expect?: { readonly rows: number };
}

export interface DrawnBranch {
  readonly server: Server;
  /** The kind of session state that its statements use. */
  readonly state: string;
  readonly statements: readonly DrawnStatement[];
  readonly sendsMessage: boolean;
}

export interface DrawnTransaction {
  readonly number: number;
  readonly branches: readonly DrawnBranch[];
  readonly key: string | null;
  /** Whether a further participant votes no. */
  readonly isVetoed: boolean;
}

export interface Burst {
  readonly transactions: readonly DrawnTransaction[];
  /** Those of its transactions that are sent a second time, with the same key. */
  readonly repeated: readonly DrawnTransaction[];
  /** isAwaited: it commits only when a transaction waits for its lock; otherwise before the burst. */
  readonly migration: { readonly rule: keyof typeof migrations; readonly isAwaited: boolean } | null;
}

const FAILURES: readonly DrawnStatement[] = [
  { sql: "UPDATE account SET balance = -1 WHERE id = 0" },
  { sql: "UPDATE account SET balance = 1 WHERE id = -1", expect: { rows: 1 } },
  { sql: "INSERT INTO account VALUES (1, 0)" },
  { sql: "SELECT refuse()" },
  { sql: "SELECT 1 FROM no_such_table" },
];

/** The participants of each route. The coordinator makes a route's convoys smaller after each abort, so bursts take turns. */
const ROUTES: readonly (readonly Server[])[] = [
  servers,
  ["postgres", "mariadb"],
  ["postgres", "mysql"],
  ["mariadb", "mysql"],
];

const STATES = servers.flatMap((server) => Object.keys(statementsByState[server]).map((state) => ({ server, state })));

export function drawBursts(seed: number, count: number): Burst[] {
  const random = randomFor(seed);
  const routes = ROUTES.flatMap((route) => [true, false].map((hasKeys) => ({ route, hasKeys })));
  const turns = random.some(routes, routes.length);
  // A seed has time for a third of the kinds, and the next seed goes on from there.
  const kinds = STATES.filter(({ state }) => state !== "none");
  const untested = kinds.map((_, at) => kinds[(5 * seed + at) % kinds.length]!);
  return Array.from({ length: count }, (_, at) =>
    drawBurst(random, 100 * (at + 1), turns[at % turns.length]!, untested),
  );
}

/** @param untested the kinds of state that no burst without failures has had yet; such a burst takes one out */
function drawBurst(
  random: SeededRandom,
  firstNumber: number,
  { route, hasKeys }: { readonly route: readonly Server[]; readonly hasKeys: boolean },
  untested: typeof STATES,
): Burst {
  const rule = random.pick(["deferred trigger", "deferred trigger", "deferred key"] as const);
  const migration = route.includes("postgres") && random.chance(0.15) ? { rule, isAwaited: random.chance(0.8) } : null;
  // One failure rolls a whole convoy back, so only bursts without any show what its members do to each other.
  const failureRate = migration === null && random.chance(0.35) ? random.pick([0.3, 0.6, 0.9]) : 0;
  const next =
    migration === null && failureRate === 0 ? untested.findIndex(({ server }) => route.includes(server)) : -1;
  const [tested] = next < 0 ? [] : untested.splice(next, 1);
  const states = route.map((server) => {
    if (failureRate > 0) return random.pick(STATES.filter((each) => each.server === server));
    return server === tested?.server ? tested : { server, state: "none" };
  });
  const ledger = migration === null ? null : drawLedger(random, migration.rule);

  const transactions = Array.from({ length: random.between(8, 12) }, (_, at): DrawnTransaction => {
    const number = firstNumber + at;
    const own = ledger === null && random.chance(0.1) ? [random.pick(states)] : states;
    const fails = random.chance(failureRate);
    const isVetoed = fails && random.chance(0.2);
    const failing = fails && !isVetoed ? random.pick(own) : null;
    const branches = own.map((each): DrawnBranch => {
      const { server, state } = each;
      const uses = Array.from({ length: random.between(1, 2) }, () => random.pick(statementsByState[server][state]!));
      const texts = server === "postgres" && ledger !== null ? ledger(at) : uses;
      const statements: DrawnStatement[] = texts.map((sql) => ({ sql: sql.replaceAll("#", String(number)) }));
      if (random.chance(0.3)) statements.push(drawPayment(random));
      if (each === failing) statements.splice(random.between(0, statements.length), 0, random.pick(FAILURES));
      return { server, state, statements, sendsMessage: ledger === null && random.chance(0.08) };
    });
    return { number, branches, key: hasKeys ? `key-${number}` : null, isVetoed };
  });
  return { transactions, repeated: hasKeys ? random.some(transactions, 2) : [], migration };
}

function drawPayment(random: SeededRandom): DrawnStatement {
  const [cents, id] = [random.between(1, 99), random.between(0, ACCOUNTS - 1)];
  return { sql: `UPDATE account SET balance = balance - ${cents} WHERE id = ${id}`, expect: { rows: 1 } };
}

/** Transactions come in pairs. Each of a pair keeps the migration's rule by itself, or only with the help of the other. */
function drawLedger(random: SeededRandom, rule: keyof typeof migrations): (at: number) => string[] {
  const book = (account: number | string, cents: number): string =>
    `INSERT INTO ledger VALUES (#, ${account}, ${cents})`;
  const needsHelp = Array.from({ length: 4 }, () => random.chance(0.6));
  return (at) => {
    const [pair, isFirst] = [Math.floor(at / 2), at % 2 === 0];
    if (needsHelp[pair] !== true)
      return rule === "deferred key" ? [book("#", 0), "INSERT INTO account VALUES (#, 0)"] : [book(1, 5), book(2, -5)];
    if (rule === "deferred trigger") return [book(1, isFirst ? 5 : -5)];
    // The second creates the account only if it sees the first one's row, which it never does by itself.
    const help = "INSERT INTO account SELECT account, 0 FROM ledger WHERE account = 1 - #";
    return isFirst ? [book("-#", 0)] : [help];
  };
}
