/** Tokens as a tree of parentheses, so that a reader meets only the words of its own level. */

import { isSymbol, type Token } from "../../../sql/tokens.ts";

/** A token, or an opening parenthesis that stands for its whole group. */
export interface Nested extends Token {
  readonly inner?: readonly Nested[];
  /** The offset of the group's closing parenthesis in the text. */
  readonly close?: number;
}

/** Tokens other than parentheses keep their identity, by which parameters are numbered. */
export function nest(tokens: readonly Token[]): readonly Nested[] {
  const open: { readonly opening: Token; readonly around: Nested[] }[] = [];
  let level: Nested[] = [];
  for (const token of tokens) {
    const closed = isSymbol(token, ")") ? open.pop() : undefined;
    if (closed !== undefined) {
      closed.around.push({ ...closed.opening, inner: level, close: token.start });
      level = closed.around;
    } else if (isSymbol(token, "(")) {
      open.push({ opening: token, around: level });
      level = [];
    } else level.push(token);
  }
  return level;
}

/** The stretches between separators. */
export function splitAt(level: readonly Nested[], isSeparator: (token: Nested) => boolean): Nested[][] {
  const stretches: Nested[][] = [[]];
  for (const token of level)
    if (isSeparator(token)) stretches.push([]);
    else stretches.at(-1)?.push(token);
  return stretches;
}

export function isComma(token: Token): boolean {
  return isSymbol(token, ",");
}
