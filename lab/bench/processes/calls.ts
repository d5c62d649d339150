/** Remote calls between the benchmark's main process and the processes that it starts, over Node's IPC channel. */

import type { ChildProcess } from "node:child_process";

interface Call {
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

type Return =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: { readonly message: string; readonly stack: string } };

/** What a process of the benchmark does. */
export type WorkerRole = "production" | "direct" | "messages" | "buyers" | "tpcc" | "tpcc-participant" | "pair";

/** The methods that a process offers, by name. */
export type Methods = Readonly<Record<string, (argument: never) => unknown>>;

/** Runs in the child process: answers calls until the parent disconnects. */
export function answerCalls(methods: Methods): void {
  process.on("message", ({ id, method, argument }: Call) => {
    void answer(methods, method, argument).then((returned) => process.send?.({ id, ...returned }));
  });
  process.on("disconnect", () => process.exit());
}

async function answer(methods: Methods, method: string, argument: unknown): Promise<object> {
  try {
    const act = methods[method];
    if (act === undefined) throw new TypeError(`no method ${method}`);
    return { result: await act(argument as never) };
  } catch (thrown) {
    const { message, stack = "" } = thrown instanceof Error ? thrown : new Error(String(thrown));
    return { error: { message, stack } };
  }
}

/** Runs in the parent process: calls the methods of one child. */
export class BenchCaller {
  private readonly child: ChildProcess;
  private readonly name: string;
  private readonly open = new Map<number, (returned: Return) => void>();
  private last = 0;

  constructor(name: string, child: ChildProcess) {
    this.name = name;
    this.child = child;
    child.on("message", (returned: Return) => {
      this.open.get(returned.id)?.(returned);
      this.open.delete(returned.id);
    });
    child.once("exit", (code, signal) => {
      const message = `${name} ended in the middle (${signal ?? `exit ${code}`})`;
      for (const [id, settle] of this.open) settle({ id, error: { message, stack: "" } });
      this.open.clear();
    });
  }

  /** @throws the method's error, or an Error if the process has ended */
  call<R>(method: string, argument: unknown): Promise<R> {
    const id = (this.last += 1);
    return new Promise((resolve, reject) => {
      this.open.set(id, (returned) => {
        if ("result" in returned) resolve(returned.result as R);
        else reject(new Error(`${this.name}: ${returned.error.message}`, { cause: returned.error.stack }));
      });
      this.child.send({ id, method, argument } satisfies Call, (error) => {
        if (error !== null && this.open.delete(id)) reject(error);
      });
    });
  }
}
