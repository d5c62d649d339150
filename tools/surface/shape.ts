/**
 * The one notation in which a snapshot describes whatever programs rely on: types, flags, keys, JSON.
 *
 * | written                    | means                                                                  |
 * | -------------------------- | ---------------------------------------------------------------------- |
 * | `string`, `Date`, `'2pc'`  | a type by its name, or a literal; `unknown` is anything                |
 * | `number 1..64`             | a number within bounds                                                 |
 * | `a \| b`, or a list        | one of several shapes                                                  |
 * | `number = 5000`            | a shape and its default, or a value that must stay                     |
 * | `@Client`                  | the shape that `definitions` has under this name                       |
 * | `{ name: …, other?: … }`   | members; `?` marks an optional one                                     |
 * | `{ (item): … }`            | a part that has no name in programs, such as the items of a list       |
 * | `{ (takes): … }`           | what a program hands over, such as parameters; the rest it is handed   |
 * | `{ (type): … }`            | a type that a program only names: it is checked where functions use it |
 */

export type Shape = string | readonly Shape[] | Members;

export interface Members {
  readonly [name: string]: Shape;
}

/** One part of a release's surface, and one file of its snapshot. */
export interface Surface {
  readonly members: Members;
  readonly definitions?: Members;
}

export const TAKES = "(takes)";
export const TYPE = "(type)";
export const ITEM = "(item)";
export const ANY_KEY = "(any key)";

export function isMembers(shape: Shape): shape is Members {
  return typeof shape === "object" && !Array.isArray(shape);
}

export function literal(value: unknown): string {
  return typeof value === "string" ? `'${value}'` : String(value);
}

export function memberName(name: string, isOptional: boolean): string {
  return isOptional ? `${name}?` : name;
}

/** Joins alternatives, each once. Those that are only names share a line. */
export function oneOf(shapes: readonly Shape[]): Shape {
  const flat = shapes.flatMap((shape) => (typeof shape === "string" ? shape.split(" | ") : shape));
  const unique = [...new Map(flat.map((shape) => [JSON.stringify(shape), shape])).values()];
  const names = unique.filter((shape) => typeof shape === "string").toSorted();
  const all = [
    ...(names.length === 0 ? [] : [names.join(" | ")]),
    ...unique.filter((each) => typeof each !== "string"),
  ];
  return all.length > 1 ? all : (all[0] ?? "never");
}

/** Members have defaults of their own, so only a shape of one line gets one. */
export function withDefault(shape: Shape, value: unknown): Shape {
  if (value === undefined || typeof shape !== "string") return shape;
  return `${shape} = ${typeof value === "string" && value !== "" ? value : JSON.stringify(value)}`;
}
