/** The port of a sidecar without a database. It serves only the application, and passes its requests on to the coordinators. */

import type { SidecarConfig } from "../../runtime/host/config/index.ts";
import type { ServedService } from "../../runtime/net/grpc/index.ts";
import { metricsText } from "../../runtime/base/telemetry/metrics/index.ts";
import { ownMachine, type Security } from "../../runtime/net/index.ts";
import { checkLocalListen, processMetrics, type WatchedProxy } from "../../runtime/server/index.ts";
import { serve } from "../../runtime/net/port/index.ts";
import type { HttpServices } from "../../runtime/api/http/index.ts";

/** What every sidecar serves to its application. */
export interface LocalPort {
  /** Default: any free port. */
  readonly localListen: string | undefined;
  readonly http: HttpServices;
  readonly grpc: readonly ServedService[];
  readonly proxy: WatchedProxy | undefined;
}

interface LocalApiOptions extends LocalPort {
  readonly security: Security;
  /** Resolves when the sidecar may report that it is ready. */
  readonly accepted: (stopping: AbortSignal) => Promise<void>;
}

export interface LocalApi {
  readonly localAddress: string | null;
  /** Answers the requests in flight, and closes the port. */
  close(): Promise<void>;
}

/** @throws NemconError PORT_TAKEN, ADDRESS_NOT_LOOPBACK, ADDRESS_INVALID */
export async function serveLocalApi(
  { node, probes, times, localUsers }: SidecarConfig,
  { localListen = "127.0.0.1:0", security, http, grpc, proxy, accepted }: LocalApiOptions,
): Promise<LocalApi> {
  checkLocalListen(localListen);
  const server = await serve({
    address: localListen,
    services: grpc,
    security: { ...ownMachine, localUsers },
    probes,
    isApplicationReady: () => proxy?.isReady() ?? true,
    http: async (host) => {
      const { httpListener } = await import("../../runtime/api/http/index.ts");
      return httpListener({
        ...host,
        role: "sidecar",
        node,
        services: http,
        authorize: () => null,
        site: { scheme: "http", isLocal: true },
        devPage: null,
        waiting: () => [],
        metrics: () => metricsText([...(proxy?.metrics() ?? []), ...processMetrics(security.identity)]),
      });
    },
  });
  const stopping = new AbortController();
  // Without a watch, the metric of the certificate's end would follow a renewal only at the next connection.
  const stopWatching = security.identity?.watch(() => undefined);
  void accepted(stopping.signal).then(() => server.setServing(!stopping.signal.aborted));
  return {
    localAddress: server.address,
    close: async () => {
      stopping.abort();
      stopWatching?.();
      server.leave();
      await server.shutdown(times.stopMs);
    },
  };
}
