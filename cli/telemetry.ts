/** Turns on traces for a server if OpenTelemetry's own variables ask for them. Its SDK is loaded only then. */

import type { Log } from "../runtime/base/telemetry/logs/index.ts";

type Environment = Readonly<Record<string, string | undefined>>;

interface Telemetry {
  /** Sends what was not sent yet. */
  shutdown(): Promise<void>;
}

/** One of these turns traces on. The SDK reads them, and all others that OpenTelemetry has. */
const asks = ["OTEL_TRACES_EXPORTER", "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];
const SDK = "@opentelemetry/sdk-node";
/** How long a collector may take at the end for what was not sent yet, in milliseconds. */
const LAST_MS = 2_000;

function isWanted(environment: Environment): boolean {
  if (environment["OTEL_SDK_DISABLED"]?.toLowerCase() === "true" || environment["OTEL_TRACES_EXPORTER"] === "none")
    return false;
  return asks.some((name) => (environment[name] ?? "") !== "");
}

/** @returns null: no traces are asked for, or the SDK is not installed, which the log says */
export async function startTelemetry(environment: Environment, log: Log): Promise<Telemetry | null> {
  if (!isWanted(environment)) return null;
  try {
    const { NodeSDK } = await import("@opentelemetry/sdk-node");
    const isNamed = /(^|,)service\.name=/.test(environment["OTEL_RESOURCE_ATTRIBUTES"] ?? "");
    const sdk = new NodeSDK({
      ...(environment["OTEL_SERVICE_NAME"] || isNamed ? {} : { serviceName: "nemcon" }),
      // Traces alone: metrics are at /metrics, and logs on stderr.
      metricReaders: [],
      logRecordProcessors: [],
    });
    sdk.start();
    const late = new Promise<void>((resolve) => setTimeout(resolve, LAST_MS).unref());
    return { shutdown: () => Promise.race([sdk.shutdown(), late]) };
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    log.warn(`There are no traces, although OTEL_… variables ask for them: npm install ${SDK}. ${why}`);
    return null;
  }
}
