/** The event by which a framework's application hears of a joined request's failure. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished } from "vitest";
import { postSteps, sendJoined, type Caller } from "./joined.ts";
import type { Application } from "./launch.ts";

/** @param application has a listener that logs `heard REASON|DETAIL|ID|CONTEXT`, and then throws */
export async function expectOneEventForEachFailure(caller: Caller, application: Application): Promise<void> {
  const heard = () => application.log().match(/(?<=heard ).*\|.*\|[\w.-]*\|\w+/g);
  await postSteps(application, [], { "Nemcon-Ticket": "probe" });
  expect(await sendJoined(caller, application, [])).toMatchObject({ outcome: "committed" });

  const failure = `CONFLICT other~${"s".repeat(22)} is held.`;
  const service = createServer((_, response) => response.writeHead(500, { "Nemcon-Failure": failure }).end());
  onTestFinished(() => void service.close());
  await once(service.listen(0, "127.0.0.1"), "listening");
  const steps = [`CALL http://127.0.0.1:${(service.address() as AddressInfo).port}/`];
  const tx = await caller.client.begin();
  const response = await tx
    .on(caller.participant)
    .invite((ticket) => postSteps(application, steps, { "Nemcon-Ticket": ticket }));
  const ended = [
    response.status,
    response.headers.get("Nemcon-Failure"),
    await response.text(),
    (await tx.commit()).kind,
  ];
  expect(ended, application.log()).toEqual([500, failure, "", "aborted"]);

  expect((await postSteps(application, [], { "Nemcon-Ticket": "made up" })).status).toBe(400);
  expect(heard()).toEqual([`CONFLICT|other~... is held.|${tx.id}|none`, "TICKET_REFUSED|This is no ticket.||none"]);
}
