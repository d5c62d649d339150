/** Takes the spans of OpenTelemetry that servers send, and throws them away. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

const server = createServer((request, response) => {
  request.resume().on("end", () => response.end());
});

export const methods = {
  /** @returns the address, as OTEL_EXPORTER_OTLP_ENDPOINT has it */
  serve: async (): Promise<string> => {
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  },
};
