/** The endpoints of a server: whether it lives and is ready, and at a coordinator its transactions. */

import type { RequestListener } from "node:http";
import type { Hono } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import { METRICS_TYPE } from "../../base/telemetry/metrics/index.ts";
import type { PartHosts, TakePendingWork } from "../../base/values/index.ts";
import type { Json, MemberService, MessageService, TransactionService } from "../index.ts";
import { clusterEndpoints } from "./cluster.ts";
import { consoleEndpoints, type ConsoleService } from "./console.ts";
import { consoleStyle } from "./console-style.ts";
import { answer } from "./exchange.ts";
import { guarded } from "./guard.ts";
import { listenerOf } from "./listener.ts";
import { identifyCaller, type AuthorizeRequest, type RefusalOfSocket } from "./rights.ts";
import { messageEndpoints } from "./messages.ts";
import { methodsOf, openApi } from "./openapi.ts";
import type { ServedAt } from "./origins.ts";
import { pageEndpoints } from "./page.ts";
import { partEndpoints } from "./parts.ts";
import { pendingWorkEndpoints } from "./pending-work.ts";
import { problemOf } from "./problem.ts";
import { runEndpoints } from "./runs.ts";
import { eventEndpoints, transactionEndpoints } from "./transactions.ts";

export interface HttpServices {
  readonly transactions: TransactionService;
  readonly messages: MessageService;
  /** Absent at a sidecar. */
  readonly members?: MemberService;
  /** Absent at a sidecar. */
  readonly console?: ConsoleService;
  /** Absent: the process has no participant that takes parts. */
  readonly partHosts?: PartHosts | undefined;
  /** Absent: the process is no sidecar. */
  readonly takePendingWork?: TakePendingWork;
}

export interface HttpOptions {
  readonly role: string;
  readonly node: string;
  /** As the health service says. */
  readonly isServing: () => boolean;
  /** What the server counts, as text for monitoring systems. */
  readonly metrics: () => string;
  /** What waits for a decision or for a server, the oldest first. */
  readonly waiting: () => readonly Json[];
  /** Throws if a caller has none of the rights that it needs. */
  readonly authorize: AuthorizeRequest;
  /** Default: every user of this machine is admitted. */
  readonly refusalOf?: RefusalOfSocket;
  /** Where the server is reached. */
  readonly site: ServedAt;
  /** The page of `nemcon dev`; null: there is none. */
  readonly devPage: string | null;
  /** Aborted when the server stops. */
  readonly stopping: AbortSignal;
  /** null: the server offers none to clients. */
  readonly services: HttpServices | null;
}

export function httpListener(options: HttpOptions): RequestListener {
  return listenerOf(appOf(options));
}

export function appOf({
  role,
  node,
  isServing,
  metrics,
  waiting,
  devPage,
  authorize,
  refusalOf,
  site,
  stopping,
  services,
}: HttpOptions): Hono {
  const app = guarded(site, () => (services?.partHosts?.size ?? 0) > 0);
  app.notFound((context) => {
    const methods = methodsOf(context.req.path, services !== null);
    if (methods !== null) {
      const message = `${context.req.path} takes ${methods.join(" and ")}, and not ${context.req.method}.`;
      const problem = problemOf(new NemconError("INVALID_REQUEST", message), 405);
      return answer(context, { ...problem, headers: { Allow: methods.join(", ") } });
    }
    const where = services === null ? ` Transactions are at the coordinators; this is the ${role} ${node}.` : "";
    const message = `There is no ${context.req.method} ${context.req.path}: /openapi.json lists all routes.${where}`;
    return answer(context, problemOf(new NemconError("INVALID_REQUEST", message), 404));
  });
  app.use("*", identifyCaller(authorize, refusalOf));
  // Kubernetes and others ask for these two, and look at the status alone. HAProxy's default method is OPTIONS.
  app.on(["GET", "OPTIONS"], "/livez", (context) => context.text("ok\n"));
  app.on(["GET", "OPTIONS"], "/readyz", (context) =>
    isServing() ? context.text("ready\n") : context.text("not ready\n", 503),
  );
  app.get("/metrics", (context) => context.text(metrics(), 200, { "Content-Type": METRICS_TYPE }));
  app.get("/openapi.json", (context) => context.json(openApi(services !== null)));
  app.get("/v1/in-doubt", (context) => context.json({ node, role, transactions: waiting() }));
  const link = devPage === null ? null : { url: devPage, text: "All servers, with buttons that break them" };
  const dashboard = { title: `${node} · nemcon`, script: "dashboard", link, style: consoleStyle };
  const first = services?.console === undefined ? dashboard : { ...dashboard, title: "nemcon", script: "console/main" };
  app.route("/", pageEndpoints({ "/": first, "/server": dashboard }));
  if (services === null) return app;
  if (services.console !== undefined) app.route("/v1/cluster", consoleEndpoints(services.console));
  else
    app.all("/v1/cluster/*", () => {
      throw new NemconError("NOT_AVAILABLE", "Only a coordinator can describe the cluster: send this request to one.");
    });
  app.route("/v1/transactions", transactionEndpoints(services.transactions));
  app.route("/v1/runs", runEndpoints(services.transactions));
  app.route("/v1/parts", partEndpoints(services.transactions, services.partHosts));
  app.route("/v1/pending-work", pendingWorkEndpoints(services.takePendingWork));
  app.route("/v1/messages", messageEndpoints(services.messages, stopping));
  app.route("/v1", clusterEndpoints(services.transactions, services.members));
  app.route("/v1/events", eventEndpoints(services.transactions, stopping));
  return app;
}
