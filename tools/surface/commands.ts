/** The commands with their arguments, flags and variables, and the default of each. */

import type { Argument, Command, Option } from "commander";
import { moduleOf } from "./checkout.ts";
import { literal, memberName, oneOf, TAKES, withDefault, type Members, type Shape, type Surface } from "./shape.ts";

type Run = (args: readonly string[], shell: object) => Promise<void>;

/** Hidden flags by which tests and `nemcon dev` plant faults in the servers that they start. */
const FOR_OWN_TESTS = /^--(fault|dev)-/;

/** Each checkout is read once: two readings at a time would undo each other's change of commander. */
const readings = new Map<string, Promise<Surface>>();

export function commandsOf(checkout: string): Promise<Surface> {
  const reading = readings.get(checkout) ?? read(checkout);
  readings.set(checkout, reading);
  return reading;
}

async function read(checkout: string): Promise<Surface> {
  const members: Record<string, Shape> = {};
  const add = (command: Command, name: string): void => {
    members[name] = { [TAKES]: inputsOf(command) };
    for (const each of command.commands) add(each, `${name} ${each.name()}`);
  };
  const program = await programOf(checkout, []);
  members["nemcon"] = { [TAKES]: inputsOf(program) };
  for (const [at, listed] of program.commands.entries()) {
    // Only the command that is called gets its options.
    const { commands } = await programOf(checkout, [listed.name()]);
    add(commands[at] ?? listed, `nemcon ${listed.name()}`);
  }
  return { members };
}

/** Lets the checkout build its command line, and takes that in place of parsing the arguments. */
async function programOf(checkout: string, args: readonly string[]): Promise<Command> {
  const { prototype } = (await moduleOf<{ Command: typeof Command }>(checkout, "node_modules/commander/index.js"))
    .Command;
  const { run } = await moduleOf<{ run: Run }>(checkout, "cli/program.ts");
  const parse = Object.getOwnPropertyDescriptors(prototype).parseAsync;
  const built: Command[] = [];
  prototype.parseAsync = async function (this: Command): Promise<Command> {
    built.push(this);
    return this;
  };
  try {
    await run(args, { output: {} });
  } finally {
    Object.defineProperty(prototype, "parseAsync", parse);
  }
  const [program] = built;
  if (program === undefined) throw new Error(`nemcon ${args.join(" ")} has parsed no command line.`);
  return program;
}

function inputsOf(command: Command): Members {
  const inputs: Record<string, Shape> = {};
  for (const [at, argument] of command.registeredArguments.entries())
    inputs[memberName(`argument ${at + 1}`, !argument.required)] = valueOf(argument);
  for (const option of command.options.filter(({ long = "" }) => !FOR_OWN_TESTS.test(long))) {
    const shape = option.required || option.optional ? valueOf(option) : "flag";
    for (const name of [option.short, option.long]) if (name) inputs[memberName(name, !option.mandatory)] = shape;
    if (option.envVar !== undefined) inputs[memberName(option.envVar, true)] = "variable";
  }
  return inputs;
}

function valueOf({ argChoices, variadic, defaultValue, description }: Argument | Option): Shape {
  const one = argChoices === undefined ? "string" : oneOf(argChoices.map(literal));
  // Some commands apply a default themselves, and say it in the help. A default in several words is no value.
  const said = /\(default: (\S+?)[);]/.exec(description)?.[1];
  return withDefault(variadic ? oneOf([one, "several"]) : one, defaultValue ?? said);
}
