/** The page of `nemcon dev`: its servers, buttons that break them, and one transaction under several protocols. */

import { Hono } from "hono";
import { streamSSE } from "hono/streaming";
import { z } from "zod";
import { bodyOf, serveSite, serverActions, type ClusterView, type HttpSite } from "../../runtime/api/http/index.ts";
import { LinkProxies, BreakableCluster, type DevLayout, type Supervisor } from "../cluster/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { diagramStyle } from "../../protocols/trace/index.ts";
import { freePorts, whyTaken } from "../../runtime/host/process/index.ts";
import { clusterStyle } from "./page-style.ts";
import { followedArguments, SideBySide, turnTracesOff } from "./side-by-side.ts";

/** How often the state is compared with what browsers have, in milliseconds. */
const LOOK_MS = 100;
const HOST = "127.0.0.1";

const actionBody = z.strictObject({ action: z.enum(serverActions) });
const transferBody = z.strictObject({ slow: z.boolean(), stopCoordinator: z.boolean() });

export interface DevPageOptions {
  /** Whether participants have the tables of the workload smallbank. */
  readonly usesBanks: boolean;
  /** Why servers can't be touched now; null: they can. */
  readonly refusal: () => string | null;
}

export class DevPage {
  private readonly layout: DevLayout;
  private readonly port: number;
  private readonly proxies: LinkProxies;
  private readonly through: ReadonlyMap<string, string>;
  private readonly open: { close(): void }[] = [];

  private constructor(layout: DevLayout, port: number, proxies: LinkProxies, through: ReadonlyMap<string, string>) {
    this.layout = layout;
    this.port = port;
    this.proxies = proxies;
    this.through = through;
    this.open.push(proxies);
  }

  /** Makes what the servers need to know when they start. @param first the port of the page, if it is free */
  static async prepare(layout: DevLayout, first: number): Promise<DevPage> {
    const isFree = first !== 0 && (await whyTaken({ host: HOST, port: first })) === null;
    const port = isFree ? first : ((await freePorts(1))[0] ?? 0);
    // Left by an earlier run that was killed.
    turnTracesOff(layout.directory);
    const proxies = new LinkProxies();
    const servers = [...layout.coordinators, ...layout.participants, ...layout.acceptors];
    return new DevPage(layout, port, proxies, await proxies.forServers(servers));
  }

  get url(): string {
    return `http://${HOST}:${this.port}`;
  }

  argumentsFor(name: string): string[] {
    const link = [`--fault-links-through=${this.through.get(name)}`, `--dev-page=${this.url}`];
    return [...link, ...followedArguments(this.layout, name)];
  }

  async serve(supervisor: Supervisor, options: DevPageOptions): Promise<void> {
    const cluster = new BreakableCluster(this.layout, supervisor, this.proxies);
    this.open.unshift(await serveCluster(cluster, this.port, options));
  }

  close(): void {
    for (const part of this.open) part.close();
  }
}

async function serveCluster(
  cluster: BreakableCluster,
  port: number,
  { usesBanks, refusal }: DevPageOptions,
): Promise<HttpSite> {
  const browsers = new Set<(event: string, data: string) => void>();
  const tell = (event: string, data: string): void => {
    for (const browser of browsers) browser(event, data);
  };
  const sideBySide = new SideBySide(cluster, usesBanks, (message) => tell("message", JSON.stringify(message)));
  const view = (): string =>
    JSON.stringify({
      servers: cluster.servers(),
      refusal: refusal(),
      does: sideBySide.does,
      protocols: sideBySide.views(),
      unfinished: sideBySide.unfinished(),
      delayMs: cluster.delayMs,
    } satisfies ClusterView);
  let told = "";
  const timer = setInterval(() => {
    if (browsers.size === 0) return;
    const now = view();
    if (now !== told) tell("state", now);
    told = now;
  }, LOOK_MS);
  const routes = new Hono()
    .get("/state", (context) =>
      streamSSE(context, async (stream) => {
        const browser = (event: string, data: string): void => void stream.writeSSE({ event, data });
        browser("state", view());
        browsers.add(browser);
        await new Promise<void>((resolve) => stream.onAbort(resolve));
        browsers.delete(browser);
      }),
    )
    .post("*", async (_context, next) => {
      const why = refusal();
      if (why !== null) throw new NemconError("NOT_ACTIVE", why);
      await next();
    })
    .post("/servers/:name", async (context) => {
      await cluster.act(context.req.param("name"), parsed(actionBody, await bodyOf(context)).action);
      return context.json({});
    })
    .post("/repair", async (context) => {
      await cluster.repair();
      return context.json({});
    })
    .post("/transfers", async (context) => {
      await sideBySide.begin(parsed(transferBody, await bodyOf(context)));
      return context.json({});
    });
  const style = `${diagramStyle()}${clusterStyle}`;
  const site = await serveSite(port, { title: "nemcon dev", script: "cluster", style }, routes);
  return {
    close: () => {
      clearInterval(timer);
      sideBySide.close();
      site.close();
    },
  };
}

/** @throws NemconError INVALID_REQUEST */
function parsed<T>(schema: z.ZodType<T>, text: string): T {
  try {
    return schema.parse(JSON.parse(text));
  } catch (cause) {
    throw new NemconError("INVALID_REQUEST", `The body is not what this path takes: ${text.slice(0, 200)}`, { cause });
  }
}
