/** The keys of configuration files with their bounds and defaults, and the variable of each key. */

import { moduleOf } from "./checkout.ts";
import { shapeOfSchema, type Schema } from "./schema-shapes.ts";
import { literal, oneOf, TAKES, type Shape, type Surface } from "./shape.ts";

interface ConfigModule {
  readonly roles: readonly string[];
  jsonSchemaOf(this: void, role: string): Schema;
  keysOf(this: void, role: string): readonly { readonly variable: string }[];
  readonly clusterSchema?: () => Schema;
}

export async function configurationOf(checkout: string): Promise<Surface> {
  const { roles, jsonSchemaOf, keysOf, clusterSchema } = await moduleOf<ConfigModule>(
    checkout,
    "runtime/config/index.ts",
  );
  const members: Record<string, Shape> = {};
  for (const role of roles) {
    members[role] = { [TAKES]: shapeOfSchema(jsonSchemaOf(role)) };
    members[`variables of ${role}`] = oneOf(keysOf(role).map(({ variable }) => literal(variable)));
  }
  if (clusterSchema !== undefined) members["cluster file"] = { [TAKES]: shapeOfSchema(clusterSchema()) };
  return { members };
}
