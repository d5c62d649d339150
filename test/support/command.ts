/** The command `nemcon`, for tests that start it as a process. */

import { fileURLToPath } from "node:url";

/** In the form that starts fastest, if tools/bundle-for-tests.ts has made it. */
export const main = process.env["JOINED_COMMAND"] ?? fileURLToPath(new URL("../../cli/main.ts", import.meta.url));

/** For the environment of servers: to extend the write-ahead log to its default size takes a fifth of a start. */
export const shortLog = { NEMCON_WAL_EXTEND_BYTES: "1048576" } as const;
