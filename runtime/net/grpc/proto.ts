/** The services of proto/nemcon/v1, loaded once, with the types that `npm run generate` wrote. */

import { makeClientConstructor, type ClientOptions } from "@grpc/grpc-js";
import { fromJSON, type MessageTypeDefinition, type PackageDefinition } from "@grpc/proto-loader";
import { definitions } from "../../../proto/gen/definitions.ts";
import type * as proto from "../../../proto/gen/index.ts";
import { channelOptions } from "./channel.ts";
import { interceptorTo, splitPlace } from "./dispatch.ts";
import { targetOf } from "./target.ts";
import { channelTo, type Security } from "../index.ts";

const loaded: PackageDefinition = fromJSON(
  definitions,
  // These options must be the same as in tools/generate.ts, since the generated types depend on them.
  { longs: String, enums: String, bytes: Buffer, defaults: true, oneofs: true },
);

function definition(name: string): unknown {
  const found = loaded[`nemcon.v1.${name}`];
  if (found === undefined) throw new TypeError(`proto/ does not define ${name}`);
  return found;
}

/** The definitions of the services, for `Server.addService`. */
export const services = {
  console: definition("Console") as proto.ConsoleDefinition,
  coordinator: definition("Coordinator") as proto.CoordinatorDefinition,
  messages: definition("Messages") as proto.MessagesDefinition,
  operator: definition("Operator") as proto.OperatorDefinition,
  participant: definition("Participant") as proto.ParticipantDefinition,
} as const;

/** The service that applications implement, and that participants call. */
export const applicationService = definition("Application") as proto.ApplicationDefinition;

/** Writes and reads the messages of links. */
export const linkMessage = definition("LinkMessage") as MessageTypeDefinition<
  proto.LinkMessage,
  proto.LinkMessage__Output
>;

/** `place`: `host:port`, or `name@host:port`; `security`: default: that of the environment. */
type ClientConstructor<T> = new (place: string, security?: Security, options?: ClientOptions) => T;

function client<T>(service: keyof typeof services): ClientConstructor<T> {
  const Stub = class extends makeClientConstructor(services[service], service) {
    constructor(place: string, security?: Security, options: ClientOptions = {}) {
      const { node, address } = splitPlace(place);
      const channel = channelTo(address, security, node);
      super(targetOf(address), channel.credentials, {
        ...channelOptions,
        ...channel.options,
        interceptors: [...(channel.options.interceptors ?? []), ...(node === null ? [] : [interceptorTo(node)])],
        ...options,
      });
    }
  };
  return Stub as unknown as ClientConstructor<T>;
}

export const CoordinatorStub = client<proto.CoordinatorClient>("coordinator");
export const OperatorStub = client<proto.OperatorClient>("operator");
export const ParticipantStub = client<proto.ParticipantClient>("participant");
