/** Runs a relay: looks at the other system, and delivers a topic's messages in one of two ways. */

import { carryAtOnce } from "./at-once.ts";
import { carryInOrder } from "./in-order.ts";
import { stoppedBy, type CarryOptions } from "./options.ts";
import type { RelayClient } from "./remote-consumer.ts";
import type { Target } from "./target.ts";

/**
 * Works until the signal aborts. @returns how many messages the other system has accepted
 * @throws NemconError CONFIG_INVALID if the other system wants no more messages; the errors of `consume`
 */
export async function carry(client: RelayClient, target: Target, options: CarryOptions): Promise<number> {
  const { source, consumer, atOnce, note } = options;
  const first = await target.check();
  if (first.kind === "final") throw stoppedBy(first);
  if (first.kind === "unavailable") note(`${first.why}. The relay waits for it.`);
  if (options.onBegin !== undefined) options.onBegin();
  else
    note(
      `Carrying ${source.topic} of ${source.participant} to ${target.address}, as the consumer "${consumer}". Ctrl-C stops it.`,
    );
  return atOnce === undefined
    ? carryInOrder(client, target, options)
    : carryAtOnce(client, target, { ...options, atOnce });
}
