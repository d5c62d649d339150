/** A TCP proxy in front of a MySQL server. It notices a statement, and can lead to another server after a failover. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

/** The server never gets the statement, it is still running it, or its answer is lost. */
export type Moment = "before" | "during" | "after";

interface Aim {
  readonly text: string;
  readonly moment: Moment;
  readonly act: () => void;
}

export class Wire {
  target: number;
  private aim: Aim | null = null;
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer({ noDelay: true }, (near) => this.pass(near));

  private constructor(target: number) {
    this.target = target;
  }

  static async to(port: number): Promise<Wire> {
    const wire = new Wire(port);
    await once(wire.server.listen(0, "127.0.0.1"), "listening");
    return wire;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  /** Calls `kill` at that moment of the next statement with this text. */
  at(moment: Moment, text: string, kill: () => Promise<void>): Promise<void> {
    return new Promise((resolve) => (this.aim = { text, moment, act: () => resolve(kill()) }));
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private pass(near: Socket): void {
    const far = connect({ host: "127.0.0.1", port: this.target, noDelay: true });
    let awaited: Aim | null = null;
    const cut = ({ act }: Aim): void => {
      act();
      near.destroy();
      far.destroy();
    };
    near.on("data", (bytes: Buffer) => {
      // The participant's INSERT of a ticket has the service's statements too, but in hexadecimal digits.
      const aim = this.aim !== null && bytes.includes(this.aim.text) ? this.aim : null;
      if (aim !== null) this.aim = null;
      if (aim?.moment === "before") return cut(aim);
      if (aim?.moment === "after") awaited = aim;
      far.write(bytes, () => aim?.moment === "during" && aim.act());
    });
    far.on("data", (bytes: Buffer) => (awaited === null ? near.write(bytes) : cut(awaited)));
    for (const [own, other] of [[near, far] as const, [far, near] as const]) {
      this.sockets.add(own);
      own.on("error", () => undefined).on("close", () => void (this.sockets.delete(own), other.end()));
    }
  }
}
