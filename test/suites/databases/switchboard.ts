/** An address that a test can move to another server, as DNS or a proxy does. Open connections stay where they are. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { onTestFinished } from "vitest";

export class Switchboard {
  /** Where new connections go; null: they get no answer. */
  port: number | null;
  readonly ended: Socket[] = [];
  private readonly sockets: Socket[] = [];
  private readonly server = createServer({ noDelay: true }, (near) => {
    this.sockets.push(near.on("error", () => undefined).on("close", () => this.ended.push(near)));
    if (this.port === null) return;
    const far = connect({ host: "127.0.0.1", port: this.port, noDelay: true }).on("error", () => undefined);
    near
      .on("close", () => far.destroy())
      .pipe(far.on("close", () => near.destroy()))
      .pipe(near);
  });

  private constructor(port: number) {
    this.port = port;
  }

  static async to(port: number): Promise<Switchboard> {
    const board = new Switchboard(port);
    await once(board.server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => {
      board.server.close();
      for (const socket of board.sockets) socket.destroy();
    });
    return board;
  }

  /** The same address with this one's port. */
  in(url: string): string {
    return url.replace(/:\d+\//, `:${(this.server.address() as AddressInfo).port}/`);
  }
}
