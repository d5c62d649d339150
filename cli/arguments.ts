/** Parses arguments and options of the command line. */

import { InvalidArgumentError, Option } from "commander";
import { bytesIn, millisecondsIn } from "../runtime/base/text/index.ts";

const LARGEST_PORT = 65_535;

/**
 * Parses a whole number from 0 to `largest`.
 *
 * @throws InvalidArgumentError, which commander prints with the option's name
 */
function whole(text: string, largest: number): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!(value <= largest)) throw new InvalidArgumentError(`It must be a whole number from 0 to ${largest}.`);
  return value;
}

/** Parses what names a request. An empty one, such as of a variable that is not set, would let a retry do the work again. */
export function requestName(text: string): string {
  if (text === "") throw new InvalidArgumentError("It is empty. Leave the option out, or give it a value.");
  return text;
}

export function count(text: string): number {
  return whole(text, 1_000_000);
}

/** Parses the position of a message; 0: before the first one. */
export function position(text: string): number {
  return whole(text, Number.MAX_SAFE_INTEGER);
}

/** Makes a parser of whole numbers from `lowest` to `largest`, for commander. */
export function between(lowest: number, largest: number): (text: string) => number {
  return (text) => {
    const value = whole(text, largest);
    if (value < lowest) throw new InvalidArgumentError(`It must be at least ${lowest}.`);
    return value;
  };
}

export const positive = between(1, 1_000_000);

/** The requests that a relay or a subscription may have under way. */
export const requestsAtOnce = between(1, 1_000);

export const attempts = between(1, 1_000_000);

export function port(text: string): number {
  return whole(text, LARGEST_PORT);
}

/** Makes a parser of milliseconds, which may be written with a unit. */
export function milliseconds(lowest: number, largest: number): (text: string) => number {
  return (text) => {
    const value = millisecondsIn(text);
    if (value !== null && value >= lowest && value <= largest) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${lowest} to ${largest}, or a duration like 5s.`);
  };
}

/** Makes a parser of bytes, which may be written with a unit. */
export function bytes(lowest: number, largest: number): (text: string) => number {
  return (text) => {
    const value = bytesIn(text);
    if (value !== null && value >= lowest && value <= largest) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${lowest} to ${largest}, or a size like 8MB.`);
  };
}

/** Timeouts are 32-bit numbers in gRPC requests. */
export const timeoutMs = milliseconds(0, 2 ** 32 - 1);

/** The coordinators that a command calls. */
export function coordinatorOption(description = "address of the coordinator"): Option {
  return new Option("--coordinator <address>", description).default("127.0.0.1:7410").env("NEMCON_COORDINATOR");
}

/** Parses the number of a forced write, counted from 1. */
export function forcedWrite(text: string): number {
  const number = whole(text, Number.MAX_SAFE_INTEGER);
  if (number === 0) throw new InvalidArgumentError("Writes are counted from 1.");
  return number;
}
