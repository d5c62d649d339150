/** Turns JSON schemas into shapes. */

import { ANY_KEY, ITEM, literal, memberName, oneOf, withDefault, type Members, type Shape } from "./shape.ts";

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly contentSchema?: Schema;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly default?: unknown;
  /** An alternative that is listed for generators of clients, and comes only with another status. */
  readonly "x-only-with-status"?: number;
}

export function shapeOfSchema(schema: Schema): Shape {
  if (schema.$ref !== undefined) return `@${schema.$ref.split("/").at(-1)}`;
  if (schema.contentSchema !== undefined) return shapeOfSchema(schema.contentSchema);
  const values = "const" in schema ? [schema.const] : schema.enum;
  const alternatives =
    values?.map(literal) ??
    (schema.anyOf ?? schema.oneOf)?.filter((each) => !("x-only-with-status" in each)).map(shapeOfSchema) ??
    [schema.type ?? "unknown"].flat().map((type) => shapeOfType(type, schema));
  return oneOf(alternatives);
}

export function shapesOfSchemas(schemas: Readonly<Record<string, Schema>>): Members {
  return Object.fromEntries(Object.entries(schemas).map(([name, schema]) => [name, shapeOfSchema(schema)]));
}

function shapeOfType(type: string, schema: Schema): Shape {
  const { minimum = "", maximum = "" } = schema;
  if (type === "integer" || type === "number")
    return minimum === "" && maximum === "" ? "number" : `number ${minimum}..${maximum}`;
  if (type === "array") return { [ITEM]: shapeOfSchema(schema.items ?? {}) };
  return type === "object" ? membersOf(schema) : type;
}

function membersOf({ properties = {}, required = [], additionalProperties: others }: Schema): Members {
  const members: Record<string, Shape> = typeof others === "object" ? { [ANY_KEY]: shapeOfSchema(others) } : {};
  for (const [name, schema] of Object.entries(properties)) {
    const shape = shapeOfSchema(schema);
    members[memberName(name, !required.includes(name))] = withDefault(shape, schema.default);
    if (schema.type === "array" && schema.default !== undefined)
      members[`(default of ${name})`] = withDefault("list", schema.default);
  }
  return members;
}
