/** Recognizes objects where a plain `instanceof` does not: those of another realm, and those of another copy of nemcon. */

/** Under Jest, the errors of Node's modules and of native addons don't inherit from the test file's `Error`. */
export function isError(thrown: unknown): thrown is Error {
  if (thrown instanceof Error) return true;
  const { name, message, stack } = Object(thrown) as Partial<Error>;
  return typeof name === "string" && typeof message === "string" && typeof stack === "string";
}

/**
 * Makes `instanceof` accept the instances of this class from every copy of nemcon. A process has several copies if a
 * bundler makes one for each route, or one for `import` and one for `require`.
 *
 * @param name the class's own may be minified
 */
export function shareAcrossCopies(shared: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`nemcon.${name}`);
  Object.defineProperty(shared.prototype, brand, { value: true });
  Object.defineProperty(shared, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // Subclasses inherit this method.
      if (this !== shared) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && brand in value;
    },
  });
}
