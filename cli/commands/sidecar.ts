/** `nemcon sidecar`: an application with a participant and the HTTP API beside it. */

import { parse } from "node:path";
import { Option, type Command } from "commander";
import { isUrl, splitAddress } from "../../runtime/base/values/index.ts";
import { hasDatabase, loadSidecarConfig, type ParticipantConfig } from "../../runtime/host/config/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { proxyDefaults, readProxy, type ProxyFlags } from "../../sidecar/proxy/options.ts";
import { attempts, bytes, milliseconds, requestsAtOnce } from "../arguments.ts";
import { allSourcesOf, configFrom, withConfigOptions } from "../serve.ts";
import { withExamples, type Shell } from "../shell.ts";
import { readSubscriptions } from "../sidecar/subscription.ts";

interface OwnOptions {
  readonly local?: string;
  readonly subscribe?: readonly string[];
  readonly subscribeAtOnce?: number;
}

/** Any free port, and the coordinator of `nemcon dev`. */
const usual = { listen: "127.0.0.1:0", coordinators: "127.0.0.1:7410" };

const repeated = (text: string, earlier: readonly string[] | undefined): string[] => [...(earlier ?? []), text];

/** The default name is that of the database, which a flag, a variable or the file may give. */
function participantOf(command: Command): ParticipantConfig {
  const { database } = configFrom(command, "participant", { ...usual, node: "sidecar" });
  const node = parse(isUrl(database) ? (splitAddress(database)?.database ?? "") : database).name;
  return configFrom(command, "participant", { ...usual, node });
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs an application, and beside it a participant on its database. The application sends transactions to $NEMCON_URL over HTTP, and its own participant is $NEMCON_PARTICIPANT. The sidecar exits when the application exits, with the same exit code. Without --database it keeps no state, and --node names a participant that nemcon serve runs.",
    )
    .argument("[command...]", "the application, after --")
    .option(
      "--local <address>",
      "serve the application, by HTTP and for the library, at this loopback host:port; without a command, run until a signal arrives",
    )
    .option(
      "--subscribe <at/topic=url>",
      "post each message of a participant's topic to the application, as a CloudEvent and at least once; may be repeated",
      repeated,
    )
    .option(
      "--subscribe-at-once <number>",
      "let each subscription have up to this many requests under way, one of each key; a failing message then holds up only its key",
      requestsAtOnce,
    )
    .option(
      "--proxy <listen=application>",
      "take the application's HTTP requests at one host:port, and pass them to the other",
    )
    .option(
      "--atomic <prefix>",
      "with --proxy: run each POST, PUT, PATCH or DELETE whose path begins so as one transaction with its calls; may be repeated",
      repeated,
    )
    .option(
      "--atomic-except <prefix>",
      "with --atomic: pass the requests below this longer path on without a transaction, such as uploads; may be repeated",
      repeated,
    )
    .option(
      "--plain <prefix>",
      "with --proxy: take a write with neither a ticket nor Nemcon-Context: none only if its path begins so, or with none nowhere; may be repeated (default: /)",
      repeated,
    )
    .option(
      "--proxy-max-bytes <bytes>",
      `the longest body of a request, a response or a call in a transaction, such as 8MB (default: ${proxyDefaults.maxBytes})`,
      bytes(1, 2 ** 30),
    )
    .option(
      "--call <port=participant@origin>",
      "with --proxy: pass the application's calls at this loopback port to a service, which joins their transaction; may be repeated",
      repeated,
    )
    .addOption(
      // Commander would take this flag for the negation of --probe.
      Object.assign(
        new Option(
          "--no-probe <participant>",
          "with --proxy: send this participant's service a ticket without the proof that it joins; may be repeated",
        ).argParser(repeated),
        { negate: false },
      ),
    )
    .option(
      "--atomic-at-once <number>",
      `begin at most this many transactions at once; keep it below the application's workers (default: half of its pool in Go and Spring, from ${proxyDefaults.atOnce.least} to ${proxyDefaults.atOnce.most}; otherwise ${proxyDefaults.atOnce.least})`,
      requestsAtOnce,
    )
    .option(
      "--atomic-timeout-ms <ms>",
      `the time for an atomic request, with its wait and its reruns (default: ${proxyDefaults.timeoutMs})`,
      milliseconds(1, 3_600_000),
    )
    .option(
      "--atomic-attempts <number>",
      "how often the application may get one request after conflicts; raise it only if its handlers can be repeated (default: 1)",
      attempts,
    )
    .option(
      "--key-user <header>",
      `the header that says whose Idempotency-Key it is, or none if responses are public (default: ${proxyDefaults.keyUser})`,
    )
    .option(
      "--key-tenant <header>",
      "the header that tells tenants' keys apart, such as Host, or none if a retry under another host name may read the response",
    );
  withConfigOptions(command, "participant", usual).action(async (words: string[]) => {
    const { local, subscribe = [], subscribeAtOnce: atOnce } = command.opts<OwnOptions>();
    const subscribed = readSubscriptions(subscribe);
    const proxied = readProxy(command.opts<ProxyFlags>());
    if (atOnce !== undefined && subscribed.length === 0) throw usage("--subscribe-at-once needs --subscribe.");
    if (words.length === 0 && local === undefined)
      throw usage(
        "Give a command, such as nemcon sidecar --database app.db -- python app.py, or --local 127.0.0.1:7400 for an application that runs by itself.",
      );
    const sources = allSourcesOf(command, "participant", usual);
    const served = hasDatabase(sources) ? participantOf(command) : null;
    const config = served ?? loadSidecarConfig(sources, (text) => shell.output.note(text));
    const { runBeside } = await import("../sidecar/run.ts");
    await runBeside(shell, config, {
      served,
      command: words,
      localListen: local,
      subscribed,
      atOnce,
      proxied,
    });
  });
  withExamples(command, [
    ["nemcon sidecar --database app.db -- python app.py", "an application in any language, beside nemcon dev"],
    [
      "nemcon sidecar --node orders --database orders.db --coordinators 127.0.0.1:7410,127.0.0.1:7411 -- ./orders",
      "with its name in the cluster, and several coordinators",
    ],
    [
      "nemcon sidecar --database app.db --outbox outbox --subscribe shop/orders=http://127.0.0.1:8080/events --subscribe-at-once 8 -- ./app",
      "it sends by inserting into its table outbox, and gets the topic orders of the participant shop",
    ],
    [
      "nemcon sidecar --database app.db --parts allowed --proxy 127.0.0.1:8080=127.0.0.1:3000 --atomic /orders --call 7501=stock@http://127.0.0.1:3001 -- bin/rails server",
      "a write below /orders commits together with its calls to the stock service",
    ],
    [
      "nemcon sidecar --node orders --coordinators 127.0.0.1:7410,127.0.0.1:7411 --proxy 127.0.0.1:8080=127.0.0.1:3000 --atomic /orders -- bin/rails server",
      "without a database of its own, in front of nemcon serve",
    ],
    ["nemcon sidecar --database app.db --local 127.0.0.1:7400", "for an application in another container of its pod"],
    [`nemcon sidecar --database app.db -- sh -c 'curl --silent $NEMCON_URL/readyz'`, "what an application sees"],
  ]);
}
