/** The layout of --help: all text wraps at the terminal's width, and options list their choices. */

import { Help, type Command, type HelpConfiguration } from "commander";
import { choicesCheckedLater } from "./completion/values.ts";

/** A longer flag gets a line of its own. Otherwise it would leave no room for the descriptions of all the others. */
const WIDEST_TERM = 28;

export const helpLayout: HelpConfiguration = {
  minWidthToWrap: 10,
  commandUsage(this: Help, command) {
    const indent = " ".repeat("Usage: ".length);
    const usage = Help.prototype.commandUsage.call(this, command);
    return this.boxWrap(usage, (this.helpWidth ?? 80) - indent.length).replaceAll("\n", `\n${indent}`);
  },
  formatItem(term, termWidth, description, helper) {
    const width = Math.min(termWidth, WIDEST_TERM);
    const item = (label: string): string => Help.prototype.formatItem.call(helper, label, width, description, helper);
    return term.length <= width || description === "" ? item(term) : `  ${term}\n${item("")}`;
  },
};

/** Adds the choices that commander does not know, unless a description names them all. It loads modules, so only for --help. */
export async function listChoices(command: Command): Promise<void> {
  for (const option of command.options) {
    const choices = option.argChoices === undefined ? ((await choicesCheckedLater(command, option, "")) ?? []) : [];
    const words = option.description.split(/[^\w-]+/);
    if (choices.some((choice) => !words.includes(choice))) option.description += ` (choices: ${choices.join(", ")})`;
  }
}
