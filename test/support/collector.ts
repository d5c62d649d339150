/** A collector of OpenTelemetry for tests: it takes spans by OTLP over HTTP, as JSON, and draws traces as trees. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

interface OtlpSpan {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly traceState?: string;
  readonly status: { readonly code?: number; readonly message?: string };
  readonly name: string;
  readonly attributes: readonly { readonly key: string; readonly value: Readonly<Record<string, unknown>> }[];
}

interface OtlpRequest {
  readonly resourceSpans: readonly { readonly scopeSpans: readonly { readonly spans: readonly OtlpSpan[] }[] }[];
}

export interface CollectedSpan {
  readonly trace: string;
  readonly id: string;
  /** "": it began the trace. */
  readonly parent: string;
  readonly tracestate: string;
  /** The message of the status error; null: it has another status. */
  readonly error: string | null;
  readonly name: string;
  readonly attributes: Readonly<Record<string, unknown>>;
}

export class Collector {
  readonly spans: CollectedSpan[] = [];
  /** As OTEL_EXPORTER_OTLP_ENDPOINT. */
  endpoint = "";
  private readonly server = createServer((request, response) => void this.answer(request, response));

  async start(): Promise<void> {
    this.server.listen(0, "127.0.0.1");
    await once(this.server, "listening");
    this.endpoint = `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server.closeAllConnections();
    this.server.close();
  }

  of(trace: string): CollectedSpan[] {
    return this.spans.filter((span) => span.trace === trace);
  }

  /** A trace's spans by name, each below its parent. Those of one parent are sorted by name. */
  tree(trace: string, parent = "", indent = ""): string[] {
    const below = this.of(trace).filter((span) => span.parent === parent);
    return below
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap(({ id, name }) => [`${indent}${name}`, ...this.tree(trace, id, `${indent}  `)]);
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request);
    if (request.url === "/v1/traces") this.take(JSON.parse(body) as OtlpRequest);
    response.writeHead(200, { "Content-Type": "application/json" }).end("{}");
  }

  private take({ resourceSpans }: OtlpRequest): void {
    for (const {
      traceId,
      spanId,
      parentSpanId = "",
      traceState = "",
      name,
      attributes,
      status,
    } of resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans)))
      this.spans.push({
        error: status.code === 2 ? (status.message ?? "") : null,
        trace: traceId,
        id: spanId,
        parent: parentSpanId,
        tracestate: traceState,
        name,
        attributes: Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]])),
      });
  }
}
