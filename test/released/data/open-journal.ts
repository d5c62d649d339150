/** `node open-journal.ts DIRECTORY NODE` opens a journal of a fixture and closes it, so that it can be killed meanwhile. */

import { openJournal } from "../../../runtime/journal/open.ts";
import { journalOptions } from "./fixture.ts";

const [directory = "", node = ""] = process.argv.slice(2);
openJournal(journalOptions(directory, node)).journal.close();
