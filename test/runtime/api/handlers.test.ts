/** A stream of answers that fails says why: gRPC sends the status of an "error" event, and none of a destroyed stream. */

import { Server, ServerCredentials, type ServiceError } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { CoordinatorStub, services } from "../../../runtime/net/grpc/index.ts";
import { transactionHandlers } from "../../../runtime/api/grpc/index.ts";
import type { TransactionService } from "../../../runtime/api/index.ts";

test("a watcher that is too slow is told so", async () => {
  const service = {
    // eslint-disable-next-line require-yield
    async *watch() {
      throw new NemconError("OVERLOADED", "too slow");
    },
  } as unknown as TransactionService;
  const server = new Server();
  server.addService(services.coordinator, transactionHandlers(service, { calendarMs: () => Date.now() }).coordinator);
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const stub = new CoordinatorStub(`127.0.0.1:${port}`);
  onTestFinished(() => {
    stub.close();
    server.forceShutdown();
  });
  const error = await new Promise<ServiceError>((resolve) => {
    stub.WatchTransactions({}).on("error", resolve).resume();
  });
  expect(error.details).toBe("too slow");
});
