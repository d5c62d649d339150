/** Says so when a node that the command line names does not respond, long before the command's own timeout. */

import type { Command } from "commander";
import type { Output } from "./output.ts";

/** Most commands have ended by then, and need no probe. */
const PROBE_AFTER_MS = 1_000;
/** A node that runs takes a connection within this time, however long its answer to the command takes. */
const HANDSHAKE_MS = 2_500;

/** Probes the nodes of a command that takes long. @param ended aborted when the command has ended */
export function watchForSilence(command: Command, output: Output, ended: AbortSignal): void {
  const given = command.opts<Readonly<Record<string, string | readonly string[] | undefined>>>();
  const addresses = command.options
    .filter(({ flags }) => /^--(at|coordinator) <address/.test(flags))
    // A restore may ask no node at all.
    .filter(
      (option) => command.name() !== "restore" || command.getOptionValueSource(option.attributeName()) !== "default",
    )
    .flatMap((option) => given[option.attributeName()] ?? [])
    .flatMap((list) => list.split(","))
    .map((place) => place.slice(place.indexOf("@") + 1).trim());
  for (const address of new Set(addresses))
    // The command itself reports a wrong address, or a connection that is refused.
    setTimeout(() => void probe(address, output, ended).catch(() => undefined), PROBE_AFTER_MS).unref();
}

async function probe(address: string, output: Output, ended: AbortSignal): Promise<void> {
  if (ended.aborted) return;
  const { grpcDial } = await import("../node/client/connection/connection.ts");
  const { checkDial, environmentSecurity } = await import("../runtime/net/index.ts");
  checkDial(address, environmentSecurity());
  const timer = setTimeout(() => {
    output.status("");
    output.note(`${address} has not responded yet. It may be paused, overloaded or cut off.`);
  }, HANDSHAKE_MS);
  try {
    (await grpcDial()(address, ended))?.close();
  } finally {
    clearTimeout(timer);
  }
}
