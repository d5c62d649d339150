/** The routes of the HTTP API with their parameters, bodies and answers, as its OpenAPI description has them. */

import { optionalModuleOf } from "./checkout.ts";
import { shapeOfSchema, shapesOfSchemas, type Schema } from "./schema-shapes.ts";
import { memberName, TAKES, type Members, type Shape, type Surface } from "./shape.ts";

interface Body {
  readonly required?: boolean;
  readonly content: Readonly<Record<string, { readonly schema: Schema }>>;
}

interface Operation {
  readonly parameters: readonly { name: string; in: string; required?: boolean; schema: Schema }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

interface Http {
  openApi(hasTransactions: true): Description;
}

export async function openApiOf(checkout: string): Promise<Surface> {
  const http =
    (await optionalModuleOf<Http>(checkout, "service/http/openapi.ts")) ??
    (await optionalModuleOf<Http>(checkout, "http/openapi.ts"));
  if (http === null) return { members: {} };
  const { paths, components } = http.openApi(true);
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => [`${method.toUpperCase()} ${path}`, routeOf(operation)]),
  );
  return { members: Object.fromEntries(routes), definitions: shapesOfSchemas(components.schemas) };
}

function routeOf({ parameters, requestBody, responses }: Operation): Members {
  const inputs: Record<string, Shape> = {};
  for (const { name, in: where, required, schema } of parameters)
    inputs[memberName(`${where} ${name}`, required !== true)] = shapeOfSchema(schema);
  if (requestBody !== undefined) inputs[memberName("body", requestBody.required !== true)] = contentOf(requestBody);
  const answers = Object.entries(responses).map(([status, body]) => [`status ${status}`, contentOf(body)] as const);
  return { [TAKES]: inputs, ...Object.fromEntries(answers) };
}

function contentOf({ content }: Body): Members {
  return Object.fromEntries(Object.entries(content).map(([type, { schema }]) => [`(${type})`, shapeOfSchema(schema)]));
}
