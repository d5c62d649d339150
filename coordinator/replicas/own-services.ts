/** The services of whichever node a replica has as its own when a request comes. */

import type { NodeComponents, PresentNode } from "../../runtime/server/index.ts";
import type { Caller } from "../../runtime/api/index.ts";

type Methods = Record<string, (caller: Caller, ...rest: unknown[]) => unknown>;

/** Requests that are open when the node goes fail. @param own may throw */
export function ofOwnNode<Components extends NodeComponents, Service extends object>(
  own: () => PresentNode<Components>,
  serviceOf: (components: Components) => Service,
): Service {
  const call = (method: string, caller: Caller, rest: unknown[]): unknown => {
    const { components, calls } = own();
    const gone = new AbortController();
    const ended = calls.add((error) => gone.abort(error));
    const signal = caller.signal === null ? gone.signal : AbortSignal.any([caller.signal, gone.signal]);
    const answer = (serviceOf(components) as Methods)[method]?.(
      Object.create(caller, { signal: { value: signal } }) as Caller,
      ...rest,
    );
    if (!(answer instanceof Promise)) {
      // A stream of answers, which ends with its signal.
      signal.addEventListener("abort", ended);
      return answer;
    }
    return new Promise((resolve, reject) => {
      gone.signal.addEventListener("abort", () => reject(gone.signal.reason as Error));
      void answer.then(resolve, reject).finally(ended);
    });
  };
  return new Proxy({} as Service, {
    get:
      (_, method) =>
      (caller: Caller, ...rest: unknown[]) =>
        call(String(method), caller, rest),
  });
}
