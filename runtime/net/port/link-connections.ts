/** The connections of a server that are links: each goes to the node that its first message names. */

import type { Duplex } from "node:stream";
import { NemconError } from "../../base/errors/index.ts";
import { refusal, defaultTuning, LinkSocket } from "../link/index.ts";
import type { Keepalive } from "../index.ts";
import { wrongNode, type Authorize } from "../grpc/index.ts";

export interface LinkTarget {
  /** Its own name, and the one that clients use. */
  readonly names: readonly string[];
  /** true: it never gets a link that names nobody, even while it is the first node. */
  readonly needsName?: boolean;
  readonly links: { accept(link: LinkSocket): void };
}

export class LinkConnections {
  private readonly nodes: readonly LinkTarget[];
  private readonly keepalive: Keepalive;
  private readonly authorize: Authorize | undefined;
  private readonly absent: (name: string) => NemconError;
  private readonly open = new Set<LinkSocket>();

  /** @param nodes the first one gets the links that name nobody */
  constructor(
    nodes: readonly LinkTarget[],
    keepalive: Keepalive,
    authorize: Authorize | undefined,
    absent = (name: string) => wrongNode(nodes, name),
  ) {
    this.absent = absent;
    this.nodes = nodes;
    this.keepalive = keepalive;
    this.authorize = authorize;
  }

  /** Takes a connection whose preface was read. @param refused why its user is not admitted */
  add(socket: Duplex, refused: NemconError | null = null): void {
    const link = new LinkSocket(socket, this.keepalive);
    this.open.add(link);
    void link.closed.then(() => this.open.delete(link));
    const refuse = (): void =>
      link.fail(refusal("LINK_BROKEN", "A link begins with the name of the node that it is for."));
    const timer = setTimeout(refuse, defaultTuning.handshakeMs);
    link.listener = {
      onFrame: refuse,
      onLost: () => clearTimeout(timer),
      onMessage: ({ to }) => {
        clearTimeout(timer);
        if (to === undefined) refuse();
        else if (refused === null) this.route(link, to);
        else link.end(refused);
      },
    };
  }

  /** Ends all connections with SHUTTING_DOWN. Resolves when they are closed. */
  async end(): Promise<void> {
    for (const link of this.open) link.fail(refusal("SHUTTING_DOWN", "The server is stopping."));
    await Promise.all(Array.from(this.open, ({ closed }) => closed));
  }

  private route(link: LinkSocket, name: string): void {
    try {
      // A link needs no right. But a caller's certificate with a node's name is refused, and a node's names are noted.
      this.authorize?.({ certificate: link.certificate, authorization: "" }, []);
      const node = this.nodes.find(({ names, needsName = false }) => (name === "" ? !needsName : names.includes(name)));
      if (node === undefined) throw this.absent(name);
      node.links.accept(link);
    } catch (thrown) {
      link.end(NemconError.from(thrown));
    }
  }
}
