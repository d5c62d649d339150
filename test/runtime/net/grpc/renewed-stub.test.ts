/** A replica's connection to another one is replaced before HTTP/2 has no stream id left. */
import { expect, test, vi } from "vitest";
import { RenewedStub } from "../../../../runtime/net/grpc/renewed-stub.ts";

test("a stub takes so many calls, and is closed when its successor is replaced, or at the end", () => {
  const closed: number[] = [];
  let opened = 0;
  const stubs = new RenewedStub(() => {
    const number = (opened += 1);
    return { number, close: () => void closed.push(number) };
  }, 2);
  expect(Array.from({ length: 4 }, () => stubs.forCall().number)).toEqual([1, 1, 2, 2]);
  expect(closed).toEqual([]);
  expect([stubs.forCall().number, closed]).toEqual([3, [1]]);
  stubs.close();
  expect(closed).toEqual([1, 2, 3]);
});

test("a stub that was never replaced is closed at the end", () => {
  const close = vi.fn<() => void>();
  new RenewedStub(() => ({ close })).close();
  expect(close).toHaveBeenCalledTimes(1);
});
