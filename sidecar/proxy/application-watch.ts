/** Whether the application's port is open, for the sidecar's readiness. */

import { connect } from "node:net";

const PROBE_MS = 100;
const TIMEOUT_MS = 1_000;

export class ApplicationWatch {
  private readonly address: { readonly host: string; readonly port: number };
  private isOpen = false;
  private isProbing = false;
  private isClosed = false;

  constructor({ hostname, port }: URL) {
    this.address = { host: hostname.replaceAll(/[[\]]/g, ""), port: Number(port || 80) };
  }

  /** Answers from the last probe, and starts the next one. A closed port is probed until it opens. */
  check(): boolean {
    if (!this.isProbing) this.probe();
    return this.isOpen;
  }

  close(): void {
    this.isClosed = true;
  }

  private probe(): void {
    if (this.isClosed) return;
    this.isProbing = true;
    const socket = connect({ ...this.address, timeout: TIMEOUT_MS }).unref();
    const note = (isOpen: boolean): void => {
      socket.destroy();
      this.isOpen = isOpen;
      this.isProbing = !isOpen;
      if (!isOpen) setTimeout(() => this.probe(), PROBE_MS).unref();
    };
    socket.on("connect", () => note(true));
    socket.on("error", () => note(false));
    socket.on("timeout", () => note(false));
  }
}
