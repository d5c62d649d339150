/** Names of a fixed set, which rows and frames write as numbers. */

import { UnreadableBytes } from "./unreadable.ts";

export interface Numbered<Name extends string> {
  readonly code: Readonly<Record<Name, number>>;
  /** @throws UnreadableBytes where no name has this number */
  name(code: number): Name;
}

export function numbered<Name extends string>(code: Readonly<Record<Name, number>>): Numbered<Name> {
  const byCode: (Name | undefined)[] = [];
  for (const name of Object.keys(code) as Name[]) byCode[code[name]] = name;
  return {
    code,
    name(number) {
      const name = byCode[number];
      if (name === undefined) throw new UnreadableBytes(`${number} is none of ${Object.keys(code).join(", ")}`);
      return name;
    },
  };
}
