/** A POST by `node:http`, since `fetch` would take more of the shared processors than some of the measured servers. */

import { Agent, request, type OutgoingHttpHeaders } from "node:http";

/** Idle connections end before any server ends them, so that none ends just as it is taken again. */
const agent = new Agent({ keepAlive: true, timeout: 1_500 });
const ANSWERED_WITHIN_MS = 60_000;

/** @returns the status 0 and the error, if no answer arrives */
export function post(
  url: string,
  headers: OutgoingHttpHeaders = {},
  body = "",
): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve) => {
    const fail = (error: Error): void => resolve({ status: 0, text: error.message });
    const sent = request(url, { method: "POST", headers, agent, timeout: ANSWERED_WITHIN_MS }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text })).on("error", fail);
    });
    sent.on("timeout", () => sent.destroy(new Error("no answer"))).on("error", fail);
    sent.end(body);
  });
}
