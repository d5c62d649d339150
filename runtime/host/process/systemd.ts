/** What a server tells systemd, if that has started it. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";

/**
 * Ends the start of a unit of `Type=notify`. Node has no datagram sockets of Unix, so systemd's own program sends the message.
 *
 * @throws Error if that program fails
 */
export async function notifyReady(): Promise<void> {
  if (process.env["NOTIFY_SOCKET"] !== undefined) await promisify(execFile)("systemd-notify", ["--ready"]);
}
