/** `nemcon messages`: the topics of a participant, their messages, and the messages that consumers could not handle. */

import { InvalidArgumentError, type Command } from "commander";
import { limits } from "../../runtime/base/values/index.ts";
import { between, coordinatorOption, position, positive } from "../arguments.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import type { Rewind } from "../messages/rewind.ts";
import { withExamples, type Shell } from "../shell.ts";

interface MessagesOptions {
  readonly at: string;
  readonly coordinator: string;
  readonly after: number;
  readonly limit: number;
  readonly follow?: true;
  readonly parked?: true;
  readonly as?: string;
  readonly park?: number;
  readonly retry?: number;
  readonly drop?: number;
  readonly through?: number;
  readonly skip?: true;
  readonly new?: true;
  readonly lanes?: number;
  readonly rewind?: Rewind["from"];
  readonly yes?: true;
}

function onePosition(text: string, earlier: number | undefined): number {
  if (earlier !== undefined) throw new InvalidArgumentError("Give it once. For a range, add --through.");
  return position(text);
}

function parkPosition(text: string, earlier: number | undefined): number {
  if (earlier !== undefined) throw new InvalidArgumentError("Give it once, and run the command for each message.");
  return between(1, Number.MAX_SAFE_INTEGER)(text);
}

function positionOrTime(text: string): Rewind["from"] {
  if (text === "now") return text;
  if (/^\d+$/.test(text)) return position(text);
  // Without a zone, this machine and the participant's may mean different moments.
  const day = /^(\d{4}-\d\d-\d\d)[T ][\d:.]+(?:Z|[+-]\d\d:\d\d)$/.exec(text)?.[1] ?? "";
  // Date takes the 30th of February for a day in March.
  if (Date.parse(text) > 0 && new Date(day).toJSON()?.startsWith(day)) return new Date(text);
  throw new InvalidArgumentError("Give a position, now, or a time with its zone, such as 2027-01-31T14:30:00Z.");
}

export function define(command: Command, shell: Shell): void {
  command
    .argument("[topic]", "print this topic's messages; without a topic, list all topics and the lag of their consumers")
    .requiredOption("--at <participant>", "the participant whose database has the messages")
    .addOption(coordinatorOption())
    .option("--after <position>", "print only messages after this position", position, 0)
    .option("--limit <number>", "the maximum number of messages or topics to print", positive, 100)
    .option("--follow", "print messages as they are committed, until Ctrl-C")
    .option("--parked", "print the messages that consumers could not handle, and why")
    .option("--as <consumer>", "for --parked, --park, --retry, --drop, --skip, --rewind and --lanes: the consumer")
    .option("--park <position>", "set a pending message aside, so that the consumer goes on without it", parkPosition)
    .option("--retry <position>", "retry a parked message: deliver it to the consumer's workers again", onePosition)
    .option("--drop <position>", "delete a parked message", onePosition)
    .option("--through <position>", "with --retry or --drop: also the later parked messages, up to this one", position)
    .option("--skip", "skip all of the consumer's pending messages, without handling them")
    .option("--new", "with --skip: create the consumer if there is none; it begins with the next message")
    .option(
      "--rewind <from>",
      "deliver the consumer's messages again from this position or time; now lets a stopped consumer go on without them",
      positionOrTime,
    )
    .option("--yes", "with --rewind: do not ask for a confirmation")
    .option(
      "--lanes <number>",
      "divide the consumer's messages into this many lanes, which workers handle in parallel",
      between(1, limits.lanes),
    )
    .action(async (topic: string | undefined, options: MessagesOptions) => {
      const { at, coordinator, as: consumer = "", after, limit, follow = false, retry, drop, skip = false } = options;
      const { through, park, rewind: from, yes = false } = options;
      if (through !== undefined && through < (retry ?? drop ?? Number.POSITIVE_INFINITY))
        throw usage("--through needs --retry or --drop, with an earlier position.");
      const { changeLanes, listTopics, printMessages, printParked, settleParked, skipMessages } =
        await import("../messages/actions.ts");
      const place = { coordinator, participant: at };
      const hasAction = follow || skip || options.parked === true || (retry ?? drop ?? options.lanes) !== undefined;
      if (topic === undefined) {
        if (hasAction || (park ?? from) !== undefined)
          throw usage("Name the topic: nemcon messages TOPIC --at PARTICIPANT.");
        return listTopics(shell, place, command.getOptionValueSource("limit") === "default" ? undefined : limit);
      }
      if (from !== undefined) {
        if (consumer === "" || hasAction || park !== undefined)
          throw usage("--rewind needs --as CONSUMER, and excludes the other actions.");
        const { rewind } = await import("../messages/rewind.ts");
        return rewind(shell, place, { topic, consumer, from, yes });
      }
      if (park !== undefined) {
        if (consumer === "" || hasAction) throw usage("--park needs --as CONSUMER, and excludes the other actions.");
        const { parkMessage } = await import("../messages/park.ts");
        return parkMessage(shell, place, { topic, consumer, position: park });
      }
      if (retry !== undefined || drop !== undefined) {
        if (consumer === "" || (retry !== undefined && drop !== undefined))
          throw usage("--retry and --drop need --as CONSUMER, and exclude each other.");
        const state = retry === undefined ? "done" : "again";
        return settleParked(shell, place, { topic, consumer, position: retry ?? drop ?? 0, state }, through);
      }
      if (skip) {
        if (consumer === "") throw usage("--skip needs --as CONSUMER.");
        return skipMessages(shell, place, { topic, consumer, isNew: options.new === true });
      }
      if (options.lanes !== undefined) {
        if (consumer === "") throw usage("--lanes needs --as CONSUMER.");
        return changeLanes(shell, place, { topic, consumer, lanes: options.lanes });
      }
      if (options.parked === true) return printParked(shell, place, topic, consumer);
      return printMessages(shell, place, { topic, after, limit, follow });
    });
  withExamples(command, [
    ["nemcon messages --at shop", "topics, and how far behind their consumers are"],
    ["nemcon messages orders --at shop --follow", "print the topic's messages, and new ones as they come"],
    ["nemcon messages orders --at shop --parked", "messages that could not be handled, and why"],
    ["nemcon messages orders --at shop --as shipping --park 17", "let shipping go on without message 17"],
    [
      "nemcon messages orders --at shop --as shipping --retry 17",
      "retry message 17, after the cause of its failure is fixed",
    ],
    ["nemcon messages orders --at shop --as shipping --rewind 17", "deliver the messages from 17 on again"],
    [
      "nemcon messages orders --at shop --as shipping --skip --new",
      "create a consumer that begins with the next message",
    ],
  ]);
}
