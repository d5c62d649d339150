/** TPC-C's nine tables and their first rows, as SQL that SQLite and PostgreSQL both accept. Money is in cents. */

import { randomFor, type SeededRandom } from "../../index.ts";
import { DISTRICTS, lastName, siteOf, upTo, WAREHOUSES, type TpccScale } from "./scale.ts";

export const ADDRESS = ["street_1", "street_2", "city", "state", "zip"];
const texts = (names: readonly string[]): string => names.map((name) => `${name} TEXT`).join(", ");

/** Parents come first. `w`, `d`, `c` and `o` are the numbers of warehouse, district, customer and order. */
const TABLES = {
  item: "item INTEGER PRIMARY KEY, image INTEGER, name TEXT, price INTEGER, data TEXT",
  warehouse: `w INTEGER PRIMARY KEY, name TEXT, ${texts(ADDRESS)}, tax INTEGER, ytd BIGINT`,
  stock: `w INTEGER REFERENCES warehouse, item INTEGER REFERENCES item, quantity INTEGER, ytd INTEGER, order_count INTEGER,
    remote_count INTEGER, data TEXT, ${texts(upTo(DISTRICTS).map((d) => `info_${d}`))}, PRIMARY KEY (w, item)`,
  district: `w INTEGER REFERENCES warehouse, d INTEGER, name TEXT, ${texts(ADDRESS)}, tax INTEGER, ytd BIGINT,
    next_order INTEGER, PRIMARY KEY (w, d)`,
  customer: `w INTEGER, d INTEGER, c INTEGER, first_name TEXT, middle_name TEXT, last_name TEXT, ${texts(ADDRESS)}, phone TEXT,
    since BIGINT, credit TEXT, credit_limit BIGINT, discount INTEGER, balance BIGINT, ytd BIGINT, payments INTEGER,
    deliveries INTEGER, data TEXT, PRIMARY KEY (w, d, c), FOREIGN KEY (w, d) REFERENCES district`,
  history: `w INTEGER, d INTEGER, customer_w INTEGER, customer_d INTEGER, c INTEGER, paid_at BIGINT, amount INTEGER,
    data TEXT, FOREIGN KEY (w, d) REFERENCES district`,
  orders: `w INTEGER, d INTEGER, o INTEGER, c INTEGER, entered_at BIGINT, carrier INTEGER, line_count INTEGER,
    all_local INTEGER, PRIMARY KEY (w, d, o), FOREIGN KEY (w, d, c) REFERENCES customer`,
  new_order: "w INTEGER, d INTEGER, o INTEGER, PRIMARY KEY (w, d, o), FOREIGN KEY (w, d, o) REFERENCES orders",
  order_line: `w INTEGER, d INTEGER, o INTEGER, number INTEGER, item INTEGER, supplier INTEGER, delivered_at BIGINT,
    quantity INTEGER, amount INTEGER, info TEXT, PRIMARY KEY (w, d, o, number), FOREIGN KEY (w, d, o) REFERENCES orders`,
};

const FIRST_PAYMENT = 1_000;
const ROWS_PER_INSERT = 1_000;

/** Each site has all items, and its own warehouses. All dates of the first rows are 0. */
export function siteScript(site: string, scale: TpccScale, seed: number): string[] {
  const population = new Population(scale, randomFor(seed));
  population.addItems();
  for (const w of upTo(WAREHOUSES)) if (siteOf(w) === site) population.addWarehouse(w);
  return [
    ...Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`),
    ...population.inserts(),
    "CREATE INDEX customer_by_name ON customer (w, d, last_name, first_name)",
    "CREATE INDEX orders_by_customer ON orders (w, d, c, o)",
    "ANALYZE",
  ];
}

class Population {
  private readonly tuples = new Map<string, string[]>(Object.keys(TABLES).map((table) => [table, []]));
  private readonly scale: TpccScale;
  private readonly random: SeededRandom;
  /** Every text is a slice of these letters. */
  private readonly letters: string;

  constructor(scale: TpccScale, random: SeededRandom) {
    this.scale = scale;
    this.random = random;
    this.letters = String.fromCodePoint(...upTo(10_000).map(() => random.between(97, 122)));
  }

  *inserts(): Generator<string> {
    for (const [table, tuples] of this.tuples)
      for (let at = 0; at < tuples.length; at += ROWS_PER_INSERT)
        yield `INSERT INTO ${table} VALUES ${tuples.slice(at, at + ROWS_PER_INSERT).join()}`;
  }

  addItems(): void {
    const { random, scale } = this;
    for (const item of upTo(scale.items))
      this.add("item", item, item, this.text(14, 24), random.between(100, 10_000), this.text(26, 50));
  }

  addWarehouse(w: number): void {
    const { random, scale } = this;
    const paid = scale.customers * FIRST_PAYMENT;
    this.add("warehouse", w, this.text(6, 10), ...this.address(), random.between(0, 2_000), DISTRICTS * paid);
    for (const item of upTo(scale.items)) {
      const infos = upTo(DISTRICTS).map(() => this.text(24));
      this.add("stock", w, item, random.between(10, 100), 0, 0, 0, this.text(26, 50), ...infos);
    }
    const customers = upTo(scale.customers);
    for (const d of upTo(DISTRICTS)) {
      const tax = random.between(0, 2_000);
      this.add("district", w, d, this.text(6, 10), ...this.address(), tax, paid, scale.customers + 1);
      for (const c of customers) this.addCustomer(w, d, c);
      for (const [at, c] of random.some(customers, scale.customers).entries()) this.addOrder(w, d, at + 1, c);
    }
  }

  private addCustomer(w: number, d: number, c: number): void {
    const { random, scale } = this;
    const name = c <= scale.names ? lastName(c) : scale.drawName(random);
    const person = [this.text(8, 16), "OE", name, ...this.address(), this.text(16)];
    const terms = [random.chance(0.1) ? "BC" : "GC", 5_000_000, random.between(0, 5_000)];
    this.add("customer", w, d, c, ...person, 0, ...terms, -FIRST_PAYMENT, FIRST_PAYMENT, 1, 0, this.text(300, 500));
    this.add("history", w, d, w, d, c, 0, FIRST_PAYMENT, this.text(12, 24));
  }

  private addOrder(w: number, d: number, o: number, c: number): void {
    const { random, scale } = this;
    const isOpen = o > scale.delivered;
    const lines = random.between(5, 15);
    this.add("orders", w, d, o, c, 0, isOpen ? null : random.between(1, 10), lines, 1);
    if (isOpen) this.add("new_order", w, d, o);
    for (const number of upTo(lines)) {
      const item = random.between(1, scale.items);
      const amount = isOpen ? random.between(1, 999_999) : 0;
      this.add("order_line", w, d, o, number, item, w, isOpen ? null : 0, 5, amount, this.text(24));
    }
  }

  private add(table: keyof typeof TABLES, ...values: (string | number | null)[]): void {
    const literals = values.map((value) => (typeof value === "string" ? `'${value}'` : String(value)));
    this.tuples.get(table)?.push(`(${literals.join()})`);
  }

  private address(): string[] {
    return [this.text(10, 20), this.text(10, 20), this.text(10, 20), this.text(2), this.text(9)];
  }

  private text(shortest: number, longest = shortest): string {
    const start = this.random.between(0, this.letters.length - longest);
    return this.letters.slice(start, start + this.random.between(shortest, longest));
  }
}
