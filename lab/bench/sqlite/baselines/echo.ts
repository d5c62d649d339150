/** The simplest gRPC server: it answers an empty message with an empty one, and a frame with the same frame. */

import type { ServerDuplexStream, ServiceDefinition } from "@grpc/grpc-js";
import { serve } from "../../../../runtime/port/index.ts";

const asIs = (bytes: Buffer): Buffer => bytes;

function method(name: string, isStream: boolean) {
  return {
    path: `/nemcon.bench.Echo/${name}`,
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}

export const echo = { Nothing: method("Nothing", false), Frames: method("Frames", true) } satisfies ServiceDefinition;

const empty = Buffer.alloc(0);

export const methods = {
  /** Starts the server. @returns its address */
  serve: async (): Promise<string> => {
    const implementation = {
      Nothing: (_call: unknown, done: (error: null, answer: Buffer) => void) => done(null, empty),
      Frames: (stream: ServerDuplexStream<Buffer, Buffer>) => {
        stream.on("data", (frame: Buffer) => stream.write(frame));
        stream.on("end", () => stream.end());
        stream.on("error", () => undefined);
      },
    };
    const { address } = await serve({
      address: "127.0.0.1:0",
      services: [{ definition: echo, implementation }],
    });
    return address;
  },
};
