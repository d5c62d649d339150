/**
 * Overlapping attempts to connect to one address. A load balancer gives connections to a lost machine for some time, and
 * that machine refuses nothing, so a single attempt would wait for its whole timeout while another server is well.
 */

import { connectivityState, type Client as GrpcClient } from "@grpc/grpc-js";

/** The timeout of all attempts together. */
const CONNECT_MS = 5_000;
/** Each further attempt begins so long after the one before it. A shorter time would add handshakes to a busy server. */
const NEXT_ATTEMPT_MS = 1_000;

/**
 * Closes all clients but the one that it returns. gRPC keeps the socket of a closed attempt until its peer answers or the
 * system gives up, but that socket keeps no process alive.
 *
 * @returns null: an attempt was refused, or none has connected in time
 */
export async function firstReady(attempt: () => GrpcClient, signal: AbortSignal): Promise<GrpcClient | null> {
  const clients: GrpcClient[] = [];
  const untilMs = Date.now() + CONNECT_MS;
  const { promise, resolve } = Promise.withResolvers<GrpcClient | null>();
  const begin = (): void => {
    const client = attempt();
    clients.push(client);
    void isReady(client, untilMs).then((ready) => resolve(ready ? client : null));
  };
  const giveUp = (): void => resolve(null);
  begin();
  const timer = setInterval(begin, NEXT_ATTEMPT_MS);
  signal.addEventListener("abort", giveUp);
  const first = await promise;
  clearInterval(timer);
  signal.removeEventListener("abort", giveUp);
  for (const client of clients) if (client !== first) client.close();
  return first;
}

/** Resolves to false when the first attempt fails: gRPC itself would go on trying, with its own back-off. */
function isReady(client: GrpcClient, untilMs: number): Promise<boolean> {
  const channel = client.getChannel();
  return new Promise((resolve) => {
    const look = (): void => {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) resolve(true);
      else if (state === connectivityState.TRANSIENT_FAILURE || state === connectivityState.SHUTDOWN) resolve(false);
      else channel.watchConnectivityState(state, untilMs, (late) => (late === undefined ? look() : resolve(false)));
    };
    look();
  });
}
