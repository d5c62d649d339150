/**
 * A gRPC stub for a connection that may live for months. HTTP/2 has 2^30 stream ids for a client, and after the last one
 * grpc-js keeps the connection and fails every call. So the stub is replaced before.
 */

const MOST_CALLS = 2 ** 29;

export class RenewedStub<Stub extends { close(): void }> {
  private readonly open: () => Stub;
  private readonly mostCalls: number;
  current: Stub;
  /** The replaced stub stays open, since its last calls may not have started yet. */
  private previous: Stub | null = null;
  private calls = 0;

  constructor(open: () => Stub, mostCalls = MOST_CALLS) {
    this.open = open;
    this.mostCalls = mostCalls;
    this.current = open();
  }

  /** The stub for one call. */
  forCall(): Stub {
    if (this.calls === this.mostCalls) {
      this.previous?.close();
      this.previous = this.current;
      this.current = this.open();
      this.calls = 0;
    }
    this.calls += 1;
    return this.current;
  }

  close(): void {
    this.previous?.close();
    this.current.close();
  }
}
