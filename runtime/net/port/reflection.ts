/** gRPC's server reflection. It is loaded at its first call: most servers never get one, and it takes megabytes. */

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { handleBidiStreamingCall, MethodDefinition, Server } from "@grpc/grpc-js";
import type { AnyDefinition } from "@grpc/proto-loader";
import type * as library from "@grpc/reflection";
import { assert } from "../../../protocols/index.ts";
import { Reader } from "../../base/packing/index.ts";

type Handler = handleBidiStreamingCall<unknown, unknown>;
type Method = MethodDefinition<unknown, unknown> & { readonly handler: Handler };

const PATHS = ["v1", "v1alpha"].map((version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`);

/** Describes these services and the health service. */
export function addReflection(server: Server, services: readonly string[]): void {
  let methods: readonly Method[] | null = null;
  for (const path of PATHS) {
    const method = (): Method => {
      const found = (methods ??= loadMethods(services)).find((each) => each.path === path);
      assert(found !== undefined, "the library serves both versions of reflection");
      return found;
    };
    const handler: Handler = (call) => method().handler(call);
    server.register(
      path,
      handler,
      (response) => method().responseSerialize(response),
      (bytes) => method().requestDeserialize(bytes),
      "bidi",
    );
  }
}

/**
 * From the descriptor set that `npm run generate` wrote. The descriptors that proto-loader makes itself lack maps,
 * reserved ranges and well-known imports.
 */
function loadMethods(services: readonly string[]): Method[] {
  const { ReflectionService } = createRequire(import.meta.url)("@grpc/reflection") as typeof library;
  const fileDescriptorProtos = descriptorsIn(readFileSync(new URL("../../../proto/gen/nemcon.binpb", import.meta.url)));
  const own = { nemcon: { fileDescriptorProtos } as unknown as AnyDefinition };
  const methods: Method[] = [];
  new ReflectionService(own, { services: ["grpc.health.v1.Health", ...services] }).addToServer({
    addService: (definition, handlers) => {
      for (const [name, method] of Object.entries(definition))
        methods.push({ ...method, handler: handlers[name] as Handler });
    },
  });
  return methods;
}

/** Reads the files in a `google.protobuf.FileDescriptorSet`, a message with one repeated field. */
function descriptorsIn(set: Uint8Array): Buffer[] {
  const from = new Reader(set);
  const files: Buffer[] = [];
  while (!from.done) {
    from.varint();
    files.push(Buffer.from(from.bytes()));
  }
  return files;
}
