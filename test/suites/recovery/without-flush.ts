/** The command `nemcon`, with journals that write unforced entries only with a forced one: a kill surely loses them. */

import { SqliteJournal } from "../../../runtime/journal/journal.ts";

SqliteJournal.prototype.flush = () => undefined;
await import("../../../cli/main.ts");
