/** Finds what a program that was written against one surface misses in another. Additions are no finding. */

import { isMembers, TAKES, TYPE, type Members, type Shape, type Surface } from "./shape.ts";

export interface Loss {
  /** From the outside in, such as `["Client", "submit", "(result)"]`. */
  readonly path: readonly string[];
  /** The rest of a sentence about the path, such as "is gone". */
  readonly what: string;
}

/** Whether a program reads a value, writes it, or only names its type. */
type Use = "reads" | "writes" | "names";

type Alternative = string | Members;

interface Match {
  readonly found?: Members;
  readonly losses: readonly Loss[];
}

interface Resolved {
  readonly alternatives: readonly Alternative[];
  readonly standard: string | null;
}

export function lossesBetween(released: Surface, today: Surface): Loss[] {
  const losses = new Comparison(released, today).shapes(released.members, today.members, "reads", []);
  return [...new Map(losses.map((loss) => [JSON.stringify(loss), loss])).values()];
}

class Comparison {
  private readonly released: Surface;
  private readonly today: Surface;
  /** The name of each released object that a definition has. A finding inside it begins with that name. */
  private readonly names = new Map<Shape, string>();
  /** Pairs of objects. One that is being compared has no losses yet, which ends the descent into recursive types. */
  private readonly compared = new Map<Members, { now: Members; use: Use; losses: readonly Loss[] }[]>();

  constructor(released: Surface, today: Surface) {
    this.released = released;
    this.today = today;
    for (const [name, shape] of Object.entries(released.definitions ?? {}))
      for (const each of [shape].flat()) this.names.set(each, name);
  }

  shapes(oldShape: Shape, nowShape: Shape, use: Use, outer: readonly string[]): readonly Loss[] {
    const name = typeof oldShape === "string" ? /^@(\S+)$/.exec(oldShape)?.[1] : undefined;
    const path = name === undefined ? outer : [name];
    const [old, now] = [resolve(oldShape, this.released), resolve(nowShape, this.today)];
    const losses: Loss[] = [];
    if (old.standard !== null && old.standard !== now.standard)
      losses.push({ path, what: `has changed from ${old.standard} to ${now.standard ?? "no default"}` });
    if (use === "reads" ? old.alternatives.includes("unknown") : now.alternatives.includes("unknown")) return losses;
    const matches = old.alternatives.map((each) => this.match(each, now.alternatives, use, path));
    losses.push(...matches.flatMap((match) => match.losses));
    if (use !== "reads") return losses;
    const added = now.alternatives.filter((each) => !matches.some(({ found }) => found === each));
    const surprises = added.filter((each) => !isExpected(each, old.alternatives));
    return [...losses, ...surprises.map((each) => ({ path, what: `may now be ${describe(each)}` }))];
  }

  /** Looks for one released alternative among today's. Of several objects the most similar one counts. */
  private match(old: Alternative, now: readonly Alternative[], use: Use, path: readonly string[]): Match {
    const gone = { losses: [{ path, what: `can no longer be ${describe(old)}` }] };
    if (typeof old === "string") {
      // A result may become more precise. A literal has to stay, since programs compare with it.
      const mustStay = use === "writes" || isLiteral(old);
      return mustStay && !now.some((each) => covers(each, old)) ? gone : { losses: [] };
    }
    const objects = now.filter((each) => isMembers(each));
    const matches = objects.map((found) => ({ found, losses: this.once(old, found, use, path) }));
    return matches.toSorted((a, b) => a.losses.length - b.losses.length)[0] ?? gone;
  }

  private once(old: Members, now: Members, use: Use, path: readonly string[]): readonly Loss[] {
    const pairs = this.compared.get(old) ?? [];
    const known = pairs.find((pair) => pair.now === now && pair.use === use);
    if (known !== undefined) return known.losses;
    const pair = { now, use, losses: [] as readonly Loss[] };
    this.compared.set(old, [...pairs, pair]);
    const name = this.names.get(old);
    pair.losses = this.members(old, now, use, name === undefined ? path : [name]);
    return pair.losses;
  }

  private members(old: Members, now: Members, use: Use, path: readonly string[]): Loss[] {
    const [before, after] = [byName(old), byName(now)];
    const losses: Loss[] = [];
    for (const [name, { shape, isOptional }] of before) {
      const [here, found] = [[...path, name], after.get(name)];
      if (found === undefined) {
        losses.push({ path: here, what: "is gone" });
        continue;
      }
      if (use === "reads" && !isOptional && found.isOptional) losses.push({ path: here, what: "may now be missing" });
      if (use === "writes" && isOptional && !found.isOptional) losses.push({ path: here, what: "is now required" });
      losses.push(...this.shapes(shape, found.shape, useOf(name, use), here));
    }
    if (use !== "writes") return losses;
    const demanded = requiredOf(now).filter((name) => !before.has(name));
    return [...losses, ...demanded.map((name) => ({ path: [...path, name], what: "is new and required" }))];
  }
}

/** The parameters of a function that a program hands over are values that it reads. */
function useOf(name: string, outer: Use): Use {
  if (name === TYPE || outer === "names") return "names";
  if (name !== TAKES) return outer;
  return outer === "reads" ? "writes" : "reads";
}

function resolve(shape: Shape, surface: Surface): Resolved {
  if (isMembers(shape)) return { alternatives: [shape], standard: null };
  if (typeof shape !== "string")
    return { alternatives: shape.flatMap((each) => resolve(each, surface).alternatives), standard: null };
  const [names = "", ...standard] = shape.split(" = ");
  const alternatives = names.split(" | ").flatMap((name) => {
    if (!name.startsWith("@")) return [name];
    const defined = surface.definitions?.[name.slice(1)];
    if (defined === undefined) throw new Error(`${name} is not defined.`);
    return resolve(defined, surface).alternatives;
  });
  return { alternatives, standard: standard.length === 0 ? null : standard.join(" = ") };
}

function byName(members: Members): Map<string, { readonly shape: Shape; readonly isOptional: boolean }> {
  return new Map(
    Object.entries(members).map(([key, shape]) => [key.replace(/\?$/, ""), { shape, isOptional: key.endsWith("?") }]),
  );
}

function requiredOf(members: Members): string[] {
  return Object.keys(members).filter((key) => !key.endsWith("?") && !key.startsWith("("));
}

/**
 * Whether a program that reads the released alternatives can read this one. A set of literals may grow, as abort reasons
 * do, and so may a set of objects, if the new one has the members that all released ones have.
 */
function isExpected(now: Alternative, old: readonly Alternative[]): boolean {
  if (typeof now === "string")
    return now === "never" || old.some((each) => covers(each, now) || (isLiteral(now) && isLiteral(each)));
  const objects = old.filter((each) => isMembers(each));
  const [first] = objects;
  if (first === undefined) return old.includes("object");
  const common = requiredOf(first).filter((name) => objects.every((each) => name in each));
  return common.every((name) => name in now);
}

function isLiteral(alternative: Alternative): boolean {
  return typeof alternative === "string" && alternative.startsWith("'");
}

/** Whether every value of `narrow` is one of `wide`. */
function covers(wide: Alternative, narrow: string): boolean {
  if (typeof wide !== "string") return false;
  if (wide === narrow || wide === "unknown") return true;
  if (wide === "string") return isLiteral(narrow);
  if (wide === "boolean") return narrow === "true" || narrow === "false";
  const [outer, inner] = [boundsOf(wide), boundsOf(narrow)];
  return outer !== null && inner !== null && outer.least <= inner.least && inner.most <= outer.most;
}

function boundsOf(name: string): { readonly least: number; readonly most: number } | null {
  if (/^-?\d/.test(name)) return { least: Number(name), most: Number(name) };
  const found = /^number(?: (.*)\.\.(.*))?$/.exec(name);
  return found && { least: Number(found[1] || -Infinity), most: Number(found[2] || Infinity) };
}

function describe(alternative: Alternative): string {
  return typeof alternative === "string" ? alternative : `{ ${Object.keys(alternative).join(", ")} }`;
}
