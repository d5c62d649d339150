/** Reads members of other packages' objects that their types don't promise. */

export type OrmMethod = (this: unknown, ...given: unknown[]) => unknown;

/** @returns undefined: the property is missing */
export function propertyOf(object: unknown, name: string): unknown {
  return (object as Readonly<Record<string, unknown>> | null | undefined)?.[name];
}
