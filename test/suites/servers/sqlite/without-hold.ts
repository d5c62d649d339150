/** The command, without the write lock that makes even a writer which takes no turns wait for prepared branches. */

import { WriteHold } from "../../../../participant/resources/sqlite/write-turns/write-hold.ts";

WriteHold.prototype.noteVotes = () => undefined;
await import("../../../../cli/main.ts");
