/** Several nodes behind one port: a call goes to the node that its metadata names, or to the first one that has the method. */

import {
  InterceptingCall,
  type Metadata,
  type Interceptor,
  type sendUnaryData,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { NemconError } from "../../base/errors/index.ts";
import { identityOf, rightsOfMethods, type Right } from "./rights.ts";
import { toServiceError } from "./status.ts";

/** The key in a call's metadata. */
const KEY = "nemcon-node";

/** Makes all calls of a client go to one node. */
export function interceptorTo(node: string): Interceptor {
  return (options, nextCall) =>
    new InterceptingCall(nextCall(options), {
      start: (metadata, listener, next) => {
        metadata.set(KEY, node);
        next(metadata, listener);
      },
    });
}

/** The parts of `host:port`, or of `name@host:port` for one of several nodes there. */
export function splitPlace(place: string): { readonly node: string | null; readonly address: string } {
  const at = place.indexOf("@");
  return at === -1 ? { node: null, address: place } : { node: place.slice(0, at), address: place.slice(at + 1) };
}

export interface ServedService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** A node, as callers see it. */
export interface AddressedNode {
  /** Its own name, and the one that clients use. */
  readonly names: readonly string[];
  readonly services: readonly ServedService[];
  /** The rights of callers at this node. Default: every caller of the port may use the node. */
  readonly callers?: {
    /** @throws NemconError CALLER_REFUSED */
    check(name: string | null, needed: readonly Right[]): void;
  };
}

interface AnyCall {
  readonly metadata: Metadata;
  emit(event: "error", error: unknown): unknown;
  once(event: "cancelled", listener: () => void): unknown;
}
type Handle = (call: AnyCall, callback?: sendUnaryData<unknown>) => void;

/** The services of all nodes, each service once. @param nodes the first one gets the calls that name nobody */
export function joinServices(nodes: readonly AddressedNode[]): readonly ServedService[] {
  const definitions = new Set(nodes.flatMap(({ services }) => services.map(({ definition }) => definition)));
  return Array.from(definitions, (definition) => {
    const implementation: UntypedServiceImplementation = {};
    for (const [method, { path }] of Object.entries(definition)) {
      const handlers = nodes.map((node) => ({
        node,
        names: node.names,
        callers: node.callers,
        handle: node.services.find((each) => each.definition === definition)?.implementation[method] as
          | Handle
          | undefined,
      }));
      if (handlers.every(({ handle }) => handle === undefined)) continue;
      const route: Handle = (call, callback) => {
        try {
          // A node that stops alone leaves the list.
          const present =
            handlers.length === nodes.length ? handlers : handlers.filter(({ node }) => nodes.includes(node));
          const { callers, handle } = chosen(present, call.metadata, method);
          callers?.check(identityOf(call), rightsOfMethods[path] ?? []);
          handle(call, callback);
        } catch (thrown) {
          fail(call, callback, NemconError.from(thrown));
        }
      };
      implementation[method] = route as UntypedServiceImplementation[string];
    }
    return { definition, implementation };
  });
}

function fail(call: AnyCall, callback: sendUnaryData<unknown> | undefined, error: NemconError): void {
  const status = toServiceError(error);
  if (callback === undefined) call.emit("error", status);
  else callback(status);
}

/** The calls that a node has not answered yet, so that they get an end if the node goes and its port stays. */
export class OpenCalls {
  private readonly open = new Set<(error: NemconError) => void>();

  /** @returns a function that is called when the call has ended */
  add(end: (error: NemconError) => void): () => void {
    this.open.add(end);
    return () => void this.open.delete(end);
  }

  fail(error: NemconError): void {
    for (const end of this.open) end(error);
    this.open.clear();
  }
}

/** Services of nodes that come and go. @param nodeOf by the name in a call, or by "" if it has none; may throw */
export function changingServices(
  definitions: readonly ServiceDefinition[],
  nodeOf: (name: string) => { readonly routed: readonly ServedService[]; readonly calls: OpenCalls },
): readonly ServedService[] {
  const routeOf =
    (definition: ServiceDefinition, method: string): Handle =>
    (call, callback) => {
      try {
        const { routed, calls } = nodeOf(String(call.metadata.get(KEY)[0] ?? ""));
        const handle = routed.find((each) => each.definition === definition)?.implementation[method] as
          | Handle
          | undefined;
        if (handle === undefined) throw new NemconError("NOT_AVAILABLE", `This server does not offer ${method}.`);
        // gRPC says "cancelled" at every end.
        call.once(
          "cancelled",
          calls.add((error) => fail(call, callback, error)),
        );
        handle(call, callback);
      } catch (thrown) {
        fail(call, callback, NemconError.from(thrown));
      }
    };
  return definitions.map((definition) => {
    const routes = Object.keys(definition).map((method) => [method, routeOf(definition, method)]);
    return { definition, implementation: Object.fromEntries(routes) as UntypedServiceImplementation };
  });
}

interface Handler {
  readonly names: readonly string[];
  readonly callers: AddressedNode["callers"] | undefined;
  readonly handle: Handle | undefined;
}

/** @throws NemconError WRONG_NODE, NOT_AVAILABLE */
function chosen(
  handlers: readonly Handler[],
  metadata: Metadata,
  method: string,
): Handler & { readonly handle: Handle } {
  const [name] = metadata.get(KEY);
  const fitting = name === undefined ? handlers : handlers.filter(({ names }) => names.includes(String(name)));
  const able = fitting.find((each): each is Handler & { readonly handle: Handle } => each.handle !== undefined);
  if (able !== undefined) return able;
  if (fitting.length === 0) throw wrongNode(handlers, String(name));
  throw new NemconError("NOT_AVAILABLE", `${String(name)} does not offer ${method}.`);
}

/** The error for a call or a link that names none of the nodes at this address. */
export function wrongNode(nodes: readonly Pick<AddressedNode, "names">[], name: string): NemconError {
  return new NemconError("WRONG_NODE", `This server is ${nodes.map(({ names }) => names[0]).join(", ")}, not ${name}.`);
}
