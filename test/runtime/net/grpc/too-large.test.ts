import { expect, test } from "vitest";
import { services } from "../../../../runtime/net/grpc/index.ts";
import { limitRequests } from "../../../../runtime/net/grpc/message-limit.ts";

test("a request of very many empty messages is refused before it is read", () => {
  const { requestDeserialize: read } = limitRequests(services.coordinator, 4_000_000)["SubmitStream"]!;
  const empty = (count: number) => Buffer.alloc(2 * count, Buffer.from([0x0a, 0x00]));
  expect(read(empty(1_000))).toHaveProperty("submits.length", 1_000);
  expect(read(empty(1_000_000))).toBeTypeOf("symbol");
  const large = services.coordinator.SubmitStream.requestSerialize({ packedSubmits: Buffer.alloc(100_000) });
  expect(read(large)).toHaveProperty("packedSubmits.length", 100_000);
});
