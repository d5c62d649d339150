/** The methods that a coordinator calls at other nodes for its console, and their form on a link. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Engine } from "../../engine/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { identityOf, rightsOfMethods, services, unary, type AddressedNode } from "../../net/grpc/index.ts";
import { Reader, Writer } from "../../base/packing/index.ts";

const { Describe, FindTransactions } = services.console;
const { AbortTransaction, Resolve, Forget } = services.operator;
const methods = { Describe, FindTransactions, AbortTransaction, Resolve, Forget };

export type OperatorMethod = keyof typeof methods;
type Definition<Method extends OperatorMethod> = (typeof methods)[Method];
export type RequestOf<Method extends OperatorMethod> = Parameters<Definition<Method>["requestSerialize"]>[0];
export type AnswerOf<Method extends OperatorMethod> = ReturnType<Definition<Method>["responseDeserialize"]>;

/** What a node answers. `caller` is empty if nobody is known. */
export type OperatorCalls = {
  readonly [Method in OperatorMethod]?: (
    request: ReturnType<Definition<Method>["requestDeserialize"]>,
    caller: string,
  ) => Promise<Parameters<Definition<Method>["responseSerialize"]>[0]>;
};

/** A definition whose messages are not told apart. */
interface AnyDefinition {
  readonly path: string;
  requestSerialize(request: unknown): Buffer;
  requestDeserialize(bytes: Buffer): unknown;
  responseSerialize(answer: unknown): Buffer;
  responseDeserialize(bytes: Buffer): unknown;
}
type AnyCall = (request: unknown, caller: string) => Promise<unknown>;

export function definitionOf(method: OperatorMethod): AnyDefinition {
  return methods[method];
}

/** The method's name, and then its request as in gRPC. */
export function packCall<Method extends OperatorMethod>(method: Method, request: RequestOf<Method>): Uint8Array {
  return new Writer().text(method).bytes(definitionOf(method).requestSerialize(request)).take();
}

/**
 * Answers what `packCall` has made, if the caller has the right that the method needs over gRPC.
 *
 * @throws NemconError CALLER_REFUSED, NOT_AVAILABLE, or the method's own
 */
export async function answerCall(
  calls: OperatorCalls,
  callers: NonNullable<AddressedNode["callers"]>,
  { payload, client }: { readonly payload: Uint8Array; readonly client: string },
): Promise<Uint8Array> {
  const from = new Reader(payload);
  const method = from.text() as OperatorMethod;
  const call = Object.hasOwn(calls, method) ? (calls[method] as AnyCall) : undefined;
  if (call === undefined) throw new NemconError("NOT_AVAILABLE", `This node does not offer ${method}.`);
  const definition = definitionOf(method);
  callers.check(client || null, rightsOfMethods[definition.path] ?? ["operate"]);
  return definition.responseSerialize(await call(definition.requestDeserialize(Buffer.from(from.bytes())), client));
}

/**
 * Holds back each answer of these calls until the rows written before it are durable. An operator then learns nothing
 * that a successor would not find in a shared journal.
 */
export function durableCalls<Calls extends Record<string, (...given: never[]) => Promise<unknown>>>(
  engine: Pick<Engine, "durability">,
  calls: Calls,
): Calls {
  const waiting = Object.entries(calls).map(([method, call]) => [
    method,
    async (...given: never[]): Promise<unknown> => engine.durability.answer(await call(...given)),
  ]);
  return Object.fromEntries(waiting) as Calls;
}

/** The calls as handlers of gRPC. A service takes those that it defines. */
export function handlersOf(calls: OperatorCalls): UntypedServiceImplementation {
  const handlerOf = (call: AnyCall) => unary((request, unaryCall) => call(request, identityOf(unaryCall) ?? ""));
  return Object.fromEntries(Object.entries(calls).map(([method, call]) => [method, handlerOf(call as AnyCall)]));
}
