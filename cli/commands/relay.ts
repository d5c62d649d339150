/** `nemcon relay`: carries a topic's messages to a webhook or to NATS. */

import type { Command } from "commander";
import { exit, NemconError } from "../../runtime/base/errors/index.ts";
import type { Access } from "../../sidecar/relay/index.ts";
import { count, coordinatorOption, requestsAtOnce } from "../arguments.ts";
import { withExamples, type Shell } from "../shell.ts";

/** How long a coordinator may take to list a topic's consumers, in milliseconds. */
const STATUS_MS = 10_000;
/** How long a stop waits for the requests that are under way: the default of a server's `times.stopMs`. */
const STOP_MS = 5_000;

interface Options {
  readonly at: string;
  readonly to: string;
  readonly as?: string;
  readonly attempts: number;
  readonly atOnce?: number;
  readonly coordinator: string;
  readonly passwordEnv?: string;
  readonly tokenEnv?: string;
  readonly headerEnv?: readonly string[];
  readonly secretEnv?: string;
  readonly credentials?: string;
  readonly tlsAuthority?: string;
  readonly tlsCertificate?: string;
  readonly tlsKey?: string;
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Delivers a topic's messages to another system, in their order, until Ctrl-C. A restarted relay resumes where it stopped, and several " +
        "relays with the same name share the work. A webhook gets each message as a CloudEvent, at least once; a NATS " +
        "JetStream stream has each message once.",
    )
    .argument("<topic>", "the topic")
    .requiredOption("--at <participant>", "the participant where the messages are")
    .requiredOption(
      "--to <url>",
      "https://… or http://… for a webhook, nats://host:port/SUBJECT or tls://… for NATS JetStream",
    )
    .option(
      "--as <consumer>",
      "the consumer's name, under which the relay's position is stored (default: made of the URL)",
    )
    .option("--attempts <number>", "park a message that the other system has refused this many times", count, 10)
    .option(
      "--at-once <number>",
      "have up to this many requests to a webhook under way, one of each key; a failing message then holds up only its key",
      requestsAtOnce,
    )
    .option("--password-env <variable>", "the environment variable with the password of the user in the URL")
    .option("--token-env <variable>", "the environment variable with a webhook's bearer token, or a token of NATS")
    .option(
      "--header-env <name=variable>",
      "a webhook's header, and the environment variable with its value; may be repeated",
      (header: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), header],
    )
    .option("--secret-env <variable>", "the environment variable with whsec_…, to sign events by Standard Webhooks")
    .option("--credentials <file>", "a credentials file of NATS (.creds)")
    .option("--tls-authority <file>", "the certificate authority (CA) that signed the NATS server's certificate")
    .option("--tls-certificate <file>", "the relay's own certificate for NATS")
    .option("--tls-key <file>", "the private key for --tls-certificate")
    .addOption(coordinatorOption("address of a coordinator, or of several, separated by commas"))
    .action((topic: string, options: Options) => run(topic, options, shell));
  withExamples(command, [
    ["nemcon relay orders --at shop --to https://example.com/hooks/orders", "to a webhook"],
    ["nemcon relay orders --at shop --to https://example.com/in --secret-env HOOK_SECRET", "with signatures"],
    ["nemcon relay orders --at shop --to https://example.com/in --at-once 16", "16 keys at a time"],
    ["nemcon relay orders --at shop --to nats://127.0.0.1:4222/orders", "to NATS JetStream"],
  ]);
}

async function run(topic: string, options: Options, shell: Shell): Promise<void> {
  const { at, to, as, attempts, atOnce, coordinator } = options;
  const { output, signal } = shell;
  const access = accessOf(options);
  // Loaded here, so that --help and usage errors don't wait for gRPC and NATS.
  const [
    { ConnectedClient },
    { RemoteCoordinator },
    { carry, defaultConsumer, openTarget, RemoteConsumer, withoutTokens },
  ] = await Promise.all([
    import("../../node/client/client.ts"),
    import("../../node/client/connection/coordinator.ts"),
    import("../../sidecar/relay/index.ts"),
  ]);
  const source = { participant: at, topic };
  const note = (text: string): void => output.note(withoutTokens(text));
  const addresses = coordinator.split(",").map((address) => address.trim());
  const remotes = addresses.map((address) => new RemoteCoordinator(address));
  const client = new ConnectedClient(addresses);
  const consumers = async () => {
    const asked = remotes.map(({ messages }) => messages.topics({ leftMs: STATUS_MS, signal }, at, topic));
    // If none answers, the first one's error says why.
    return (await Promise.any(asked).catch(() => asked[0]))?.[0]?.consumers.map(({ consumer }) => consumer) ?? [];
  };
  const target = openTarget(to, { source, access, isAtOnce: atOnce !== undefined });
  const cut = new AbortController();
  signal.addEventListener("abort", () => setTimeout(() => cut.abort(), STOP_MS).unref());
  let carried = 0;
  try {
    const consumer = as ?? (await defaultConsumer(target, consumers, signal));
    // If the topic can't be reached, `carry` waits for it or says why.
    const remark = await new RemoteConsumer(client, source, consumer).register(signal).catch(() => null);
    if (remark !== null) note(remark.text);
    carried = await carry(client, target, { source, consumer, attempts, atOnce, signal, cut: cut.signal, note });
  } finally {
    for (const remote of remotes) remote.close();
    client.close();
    await target.close();
  }
  if (output.json) output.document({ topic, carried });
  else output.note(`${carried} messages carried.`);
  shell.exitCode = exit.done;
}

/** Secrets come from the environment, since every user of a machine can read a command's arguments. */
function accessOf(options: Options): Access {
  const { passwordEnv, tokenEnv, secretEnv, headerEnv, credentials, tlsAuthority, tlsCertificate, tlsKey } = options;
  return {
    ...(passwordEnv !== undefined && { password: variable("--password-env", passwordEnv) }),
    ...(tokenEnv !== undefined && { token: variable("--token-env", tokenEnv) }),
    ...(secretEnv !== undefined && { secrets: variable("--secret-env", secretEnv).trim().split(/\s+/) }),
    ...(headerEnv !== undefined && { headers: headerEnv.map(headerOf) }),
    ...(credentials !== undefined && { credentialsFile: credentials }),
    ...(tlsAuthority !== undefined && { authorityFile: tlsAuthority }),
    ...(tlsCertificate !== undefined && { certificateFile: tlsCertificate }),
    ...(tlsKey !== undefined && { keyFile: tlsKey }),
  };
}

function headerOf(text: string): readonly [string, string] {
  const [, header, name] = /^([\w-]+)=(.*)$/s.exec(text) ?? [];
  if (header === undefined || name === undefined)
    throw new NemconError("USAGE", "--header-env takes a header and a variable, such as X-Api-Key=API_KEY.");
  return [header, variable(`--header-env ${header}`, name)];
}

/** The error does not repeat the name, which may be the secret itself, given by mistake. */
function variable(flag: string, name: string): string {
  const value = process.env[name] ?? "";
  if (value.trim() !== "") return value;
  throw new NemconError("USAGE", `${flag} takes the name of an environment variable, and that one is not set.`);
}
