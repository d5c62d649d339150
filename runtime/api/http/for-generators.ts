/** Says in the OpenAPI description what JSON Schema implies, but generators of clients assume otherwise. */

type Schema = Readonly<Record<string, unknown>>;

/** Generators take 32 bits for a number without a format, which rounds amounts and overflows times. */
export function withWideNumbers(description: Schema): Schema {
  return mapSchemas(description, (schema) => {
    if (schema["type"] === "integer") return { ...schema, format: "int64" };
    return schema["type"] === "number" ? { ...schema, format: "double" } : schema;
  });
}

/** Generated clients refuse an answer with a field that they don't know, such as one that a later release adds. */
export function withOpenObjects(answers: Schema): Schema {
  return mapSchemas(answers, (schema) =>
    schema["type"] === "object" && "properties" in schema && !("additionalProperties" in schema)
      ? { ...schema, additionalProperties: true }
      : schema,
  );
}

/**
 * The same choice between a list and a map, in words that Java's generator knows. Its code for a map in `anyOf` does not
 * compile, and in `oneOf` it sends only maps whose values have no type.
 */
export function withPlainMaps(requests: Schema): Schema {
  return mapSchemas(requests, (schema) => {
    const { anyOf, ...rest } = schema;
    const [list, map, ...others] = (anyOf ?? []) as readonly Schema[];
    if (list?.["type"] !== "array" || map?.["type"] !== "object" || others.length > 0) return schema;
    const patternProperties = { "^": map["additionalProperties"] };
    return { ...rest, oneOf: [list, { type: "object", patternProperties, additionalProperties: true }] };
  });
}

function mapSchemas(root: Schema, change: (schema: Schema) => Schema): Schema {
  return JSON.parse(JSON.stringify(root), (_key, each: unknown) =>
    typeof each === "object" && each !== null ? change(each as Schema) : each,
  ) as Schema;
}
