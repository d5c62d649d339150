/**
 * Which rows of each table a statement or a trigger can see: one search for each source of each query block. No comparison
 * holds for NULL, so a row that fails the WHERE is without effect under a left join too.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import type { Token } from "../../../sql/tokens.ts";
import { type QueryBlock, blocksOf, type RowSource } from "./blocks.ts";
import { type ColumnName, type ColumnComparison, comparisonsIn, type Operand, type Sign } from "./comparisons.ts";
import { affinityClassOf, collationAt, type Condition, conditionOn, rowidColumnOf, type Search } from "./conditions.ts";
import { columnAt, type Schema, type Table } from "./schema.ts";
import type { Trigger } from "./triggers.ts";

/** A search whose values are not known yet. */
export interface SearchPlan {
  readonly table: Table;
  readonly terms: { readonly column: number; readonly sign: Sign; readonly operands: readonly Operand[] }[];
  /** Each of these columns equals a column of another source. */
  readonly joins: { readonly column: number; readonly to: PlannedColumn }[];
}

interface PlannedColumn {
  readonly plan: SearchPlan;
  readonly column: number;
}

export interface SearchPlans {
  readonly plans: readonly SearchPlan[];
  /** Within a trigger: the columns of its new and old row, which are the parameters of the plans. */
  readonly references: readonly ColumnName[];
}

/** @param fired the table of the trigger that has these tokens @returns null: any row of any table may be read */
export function planSearches(tokens: readonly Token[], schema: Schema, fired?: Table): SearchPlans | null {
  const blocks = blocksOf(tokens);
  const isView = ({ name }: RowSource): boolean => schema.views.has(name ?? "");
  if (blocks === null || blocks.some(({ sources }) => sources.some(isView))) return null;
  return new SearchPlanner(tokens, schema, blocks, fired);
}

/** The searches of a trigger's WHEN, and those of its body. @returns null: they are not known */
export function planTrigger(trigger: Trigger, schema: Schema): Record<"condition" | "body", SearchPlans> | null {
  const table = schema.tables.get(trigger.table);
  const condition = planSearches(trigger.condition, schema, table);
  const body = planSearches(trigger.body, schema, table);
  return table?.refusal !== null || condition === null || body === null ? null : { condition, body };
}

class SearchPlanner implements SearchPlans {
  readonly plans: readonly SearchPlan[];
  readonly references: ColumnName[] = [];
  private readonly bySource = new Map<RowSource, SearchPlan>();
  private readonly blocks: readonly QueryBlock[];
  private readonly fired: Table | undefined;

  constructor(tokens: readonly Token[], schema: Schema, blocks: readonly QueryBlock[], fired: Table | undefined) {
    const sources = blocks.flatMap((block) => block.sources);
    this.fired = sources.some(({ alias }) => isTriggerRow(alias)) ? undefined : fired;
    for (const source of sources) {
      const table = schema.tables.get(source.name ?? "");
      if (table !== undefined) this.bySource.set(source, { table, terms: [], joins: [] });
    }
    this.plans = [...this.bySource.values()];
    this.blocks = blocks;
    for (const block of blocks) this.addBlock(block, tokens);
  }

  private addBlock(block: QueryBlock, tokens: readonly Token[]): void {
    const required = new Set<SearchPlan | undefined>();
    const addRequired = (comparison: ColumnComparison): void => {
      this.add(comparison, block, block.sources);
      const compared = this.columnAmong(block.sources, comparison.column);
      if (compared !== null) required.add(compared.plan);
    };
    comparisonsIn(block.where, tokens).forEach(addRequired);
    for (const source of block.sources.toReversed()) {
      // The ON of a left join keeps all rows of the other sources, unless a later comparison drops those without a match.
      const isOptional = source.isLeftJoined && !required.has(this.bySource.get(source));
      for (const comparison of comparisonsIn(source.on, tokens))
        if (isOptional) this.add(comparison, block, [source]);
        else addRequired(comparison);
    }
  }

  /** @param filtered the sources whose rows the comparison filters */
  private add({ column: name, sign, to }: ColumnComparison, block: QueryBlock, filtered: readonly RowSource[]): void {
    const compared = this.columnAmong(filtered, name);
    if (compared === null) return;
    const { plan, column } = compared;
    if (!("name" in to)) {
      plan.terms.push({ column, sign, operands: to });
    } else if (this.fired !== undefined && isTriggerRow(to.qualifier)) {
      if (isAlike(compared, this.fired, positionOf(this.fired, to.name)))
        plan.terms.push({ column, sign, operands: [{ parameter: this.references.push(to) - 1 }] });
    } else {
      const other = sign === "=" ? this.columnInScope(block, to) : null;
      if (other !== null && isAlike(compared, other.plan.table, other.column)) plan.joins.push({ column, to: other });
    }
  }

  /** SQLite has refused the statement if two sources have the name. */
  private columnAmong(sources: readonly RowSource[], { qualifier, name }: ColumnName): PlannedColumn | null {
    for (const source of sources) {
      const plan = this.bySource.get(source);
      if (plan === undefined || (qualifier ?? source.alias) !== source.alias) continue;
      // Another source may have a column of that name, which hides the rowid.
      const mayBeRowid = qualifier !== null || (sources.length === 1 && !source.isLeftJoined);
      const column = mayBeRowid || columnAt(plan.table, name) !== -1 ? positionOf(plan.table, name) : null;
      if (column !== null) return { plan, column };
    }
    return null;
  }

  private columnInScope({ sources, outer }: QueryBlock, name: ColumnName): PlannedColumn | null {
    const isHere = name.qualifier === null || sources.some(({ alias }) => alias === name.qualifier);
    if (!isHere && outer !== null) return this.columnInScope(outer, name);
    return this.columnAmong(sources, name) ?? this.columnPassedOn(sources, name);
  }

  /** The rows of a subquery `SELECT * FROM …` are among those of its own search. Nothing outside narrows that search. */
  private columnPassedOn(sources: readonly RowSource[], name: ColumnName): PlannedColumn | null {
    const subquery = sources.find(({ alias }) => alias !== null && alias === name.qualifier);
    const [source, other] = this.blocks.find(({ firstWord }) => firstWord === subquery?.passesOn)?.sources ?? [];
    const plan = source === undefined || other !== undefined ? undefined : this.bySource.get(source);
    const column = plan === undefined ? -1 : columnAt(plan.table, name.name);
    return plan === undefined || column === -1 ? null : { plan, column };
  }
}

function isTriggerRow(name: string | null): boolean {
  return name === "new" || name === "old";
}

function positionOf(table: Table, name: string): number | null {
  const column = columnAt(table, name);
  if (column !== -1) return column;
  return table.rowid !== null && ["rowid", "_rowid_", "oid"].includes(name) ? rowidColumnOf(table) : null;
}

/** Whether SQLite compares the two columns as it compares each with a value. */
function isAlike({ plan, column }: PlannedColumn, table: Table, other: number | null): boolean {
  return (
    other !== null &&
    affinityClassOf(plan.table, column) === affinityClassOf(table, other) &&
    collationAt(plan.table, column) === collationAt(table, other)
  );
}

/** Gives the values that a column has in the rows of a search; null: they are too many, or may change within the statement. */
export type ColumnReader = (search: Search, column: number) => readonly SqlValue[] | null;

/**
 * A joined source sees only the rows that fit those of the other source. The lock of that search keeps its rows as they are.
 *
 * @returns one search for each plan
 */
export function searchesOf(
  plans: readonly SearchPlan[],
  parameters: readonly SqlValue[],
  readColumn?: ColumnReader,
): Search[] {
  const valueOf = (operand: Operand): SqlValue =>
    "value" in operand ? operand.value : (parameters[operand.parameter] ?? null);
  const searches = plans.map(({ table, terms }) => ({
    table,
    conditions: terms.flatMap(({ column, sign, operands }) => conditionOn(table, column, sign, operands.map(valueOf))),
  }));
  if (plans.length < 2) return searches;
  const searchOf = (plan: SearchPlan) => searches[plans.indexOf(plan)] as (typeof searches)[number];
  // Values are read from a search only once it is final, since its lock has to cover the rows that gave them.
  const read = new Set<SearchPlan>();
  const pending = new Set(plans.flatMap((plan) => plan.joins.map((join) => ({ plan, ...join }))));
  for (let size = 0; size !== pending.size;) {
    size = pending.size;
    for (const join of pending) {
      const { plan, column, to } = join;
      const other = searchOf(to.plan);
      if (plan === to.plan || read.has(plan) || equalityOn(searchOf(plan), column) !== undefined) continue;
      const inherited = equalityOn(other, to.column)?.values;
      const values =
        inherited ?? (isIndexed(other) && !isByKey(searchOf(plan)) ? readColumn?.(other, to.column) : null) ?? null;
      if (values === null) continue;
      pending.delete(join);
      if (inherited === undefined) read.add(to.plan);
      searchOf(plan).conditions.push(...conditionOn(plan.table, column, "=", values));
    }
  }
  return searches;
}

export function equalityOn({ conditions }: Search, column: number): Condition | undefined {
  return conditions.find((condition) => condition.column === column && condition.sign === "=");
}

function isByKey(search: Search): boolean {
  const { primary } = search.table;
  return primary.length > 0 && primary.every((column) => equalityOn(search, column) !== undefined);
}

/** Otherwise reading its rows would scan the table, which the statement itself may not do. */
function isIndexed({ table, conditions }: Search): boolean {
  return conditions.some(({ column }) => column === rowidColumnOf(table) || table.leading.includes(column));
}
