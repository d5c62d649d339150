/** Transfers between accounts in PostgreSQL. Each leaves an entry in every database that it changes. */

import { compareLedgers, oneShot, SeededRandom, type Answered, type OneShot, type Verdict } from "../../index.ts";
import { RECORDS } from "../plan.ts";
import type { WatchedDatabase } from "../postgres/database.ts";
import type { LoadJudge } from "./load.ts";

export interface DrawnTransfer {
  readonly number: number;
  readonly account: number;
  /** The cents by participant. */
  readonly deltas: ReadonlyMap<string, number>;
}

const VIOLATIONS_SHOWN = 10;

export class Transfers {
  private readonly schema: string;
  private readonly databases: readonly WatchedDatabase[];
  private readonly span: number;
  private readonly random: SeededRandom;
  private number = 0;

  /** @param span how many of the databases each transfer changes */
  constructor(protocol: string, databases: readonly WatchedDatabase[], span: number, seed: number) {
    this.schema = `"${protocol}"`;
    this.databases = databases;
    this.span = span;
    this.random = new SeededRandom(seed);
  }

  /** The databases take turns, so it is not left to chance which of them a fault finds in a transaction. */
  draw(): DrawnTransfer {
    this.number += 1;
    const { number, databases, span } = this;
    const changed = databases.filter((_, at) => (number + at) % databases.length < span);
    const deltas = new Map(changed.map(({ name }, at) => [name, at === 0 ? 1 - span : 1]));
    return { number, account: this.random.between(1, RECORDS), deltas };
  }

  next(): OneShot {
    const { number, account, deltas } = this.draw();
    const add = `UPDATE ${this.schema}.account SET balance = balance + $1 WHERE id = $2`;
    const branches = Array.from(deltas, ([participant, cents]) => ({
      participant,
      operations: [
        { sql: add, parameters: [cents, account], expect: { rows: 1 } },
        { sql: `INSERT INTO ${this.schema}.entry VALUES ($1, $2, $3)`, parameters: [number, account, cents] },
      ],
    }));
    return oneShot("transfer", number, branches, deltas);
  }

  begin(): LoadJudge {
    const after = this.number;
    const answers = new Map<number, Answered>();
    return {
      hear: (answered) => void answers.set(answered.number, answered),
      verdict: () => this.verdictOn([...answers.values()], after),
    };
  }

  private async verdictOn(answers: readonly Answered[], after: number): Promise<Verdict> {
    const { schema } = this;
    const ledgers = new Map<string, Map<number, number>>();
    const inBooks: string[] = [];
    for (const database of this.databases) {
      const entries = await database.rows<{ transfer: number; cents: number }>(
        `SELECT transfer, cents FROM ${schema}.entry WHERE transfer > ${after}`,
      );
      const ledger = new Map(entries.map(({ transfer, cents }) => [transfer, cents]));
      ledgers.set(database.name, ledger);
      if (ledger.size < entries.length) inBooks.push(`${database.name} has booked a transfer twice`);
      const wrong = await database.rows<{ id: number }>(`SELECT id FROM ${schema}.account
        LEFT JOIN (SELECT account AS id, sum(cents) FROM ${schema}.entry GROUP BY account) AS entries USING (id)
        WHERE balance <> coalesce(sum, 0)`);
      for (const { id } of wrong) inBooks.push(`account ${id} of ${database.name} differs from its entries`);
    }
    const violations = [...compareLedgers(new Map(), ledgers, answers).violations, ...inBooks];
    return {
      valid: violations.length === 0,
      compared: answers.length,
      basis: "each answer with the entries of all databases, and the accounts with the entries",
      figures: {},
      violations: violations.slice(0, VIOLATIONS_SHOWN),
    };
  }
}
