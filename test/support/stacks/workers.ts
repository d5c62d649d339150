/** Two workers of an application behind one port, with or without a real nginx between. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import type { Puppet } from "../../contract/puppet.ts";
import { debianProgram } from "../debian.ts";
import { eventually } from "../processes/processes.ts";

export const HOPS = ["kept connections", "nginx"] as const;
export type Hop = (typeof HOPS)[number];

export const NGINX = debianProgram("nginx", "usr/sbin/nginx");

export interface WorkerPorts {
  readonly application: number;
  readonly nginx: number;
  readonly workers: readonly number[];
}

const dial = (port: number): Promise<Socket | null> => {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  return once(socket, "connect").then(
    () => socket,
    () => null,
  );
};

const isOpen = async (port: number): Promise<boolean> => (await dial(port))?.destroy() !== undefined;

/** The port gives each connection to a worker that lives, as the socket of a preforking server does. */
export class Workers {
  private readonly ports: WorkerPorts;
  private readonly launch: (port: number) => Promise<Puppet>;
  private readonly running = new Map<number, Puppet>();
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer({ noDelay: true }, (socket) => void this.pass(socket));
  private hop: Hop = "kept connections";

  constructor(ports: WorkerPorts, launch: (port: number) => Promise<Puppet>) {
    this.ports = ports;
    this.launch = launch;
  }

  /** Starts so many workers, or replaces those of them that have died. */
  async start(count = 1): Promise<void> {
    for (const port of this.ports.workers.slice(0, count))
      if (!(await isOpen(port))) this.running.set(port, await this.launch(port));
    if (!this.server.listening) await once(this.server.listen(this.ports.application, "127.0.0.1"), "listening");
  }

  use(hop: Hop): void {
    if (hop !== this.hop) for (const socket of this.sockets) socket.end();
    this.hop = hop;
  }

  async kill(): Promise<void> {
    this.server.close();
    await Promise.all([...this.running.values()].map((each) => each.close()));
    for (const socket of this.sockets) socket.destroy();
  }

  private async pass(near: Socket): Promise<void> {
    this.sockets.add(near.on("error", () => undefined).on("close", () => this.sockets.delete(near)));
    for (const port of this.hop === "nginx" ? [this.ports.nginx] : this.ports.workers) {
      const far = await dial(port);
      if (far === null) continue;
      far.on("error", () => near.destroy());
      near.on("close", () => far.destroy());
      if (near.destroyed) far.destroy();
      return void near.pipe(far).pipe(near);
    }
    near.destroy();
  }
}

/** Its retries are the default ones. It only forgets a worker's death at once, so that one test does not affect the next. */
export async function startNginx(folder: string, all: readonly WorkerPorts[]): Promise<ChildProcess> {
  const sites = all.map(
    ({ nginx, workers }) => `
      upstream workers${nginx} { ${workers.map((port) => `server 127.0.0.1:${port} max_fails=0;`).join(" ")} }
      server { listen 127.0.0.1:${nginx}; location / { proxy_pass http://workers${nginx}; } }`,
  );
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const settings = `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${paths.join(" ")} ${sites.join("")} }`;
  writeFileSync(join(folder, "nginx.conf"), settings);
  const child = spawn(NGINX!, ["-p", folder, "-e", "nginx.log", "-c", "nginx.conf"], { stdio: "ignore" });
  await eventually("nginx listens", () => isOpen(all[0]!.nginx));
  return child;
}
