/** Makes one request to a server out of all that one turn asks for. */

interface Batch<Item, Answer> {
  readonly items: Item[];
  readonly answers: Promise<readonly Answer[]>;
}

/**
 * No caller gets the answer to a request that was sent before it asked.
 *
 * @param send returns an answer for each item, in their order
 */
export function together<Item, Answer>(
  send: (items: readonly Item[]) => Promise<readonly Answer[]>,
): (items: readonly Item[]) => Promise<Answer[]> {
  let open: Batch<Item, Answer> | null = null;
  const begin = (): Batch<Item, Answer> => {
    const items: Item[] = [];
    const answers = new Promise((resolve) => process.nextTick(resolve)).then(() => ((open = null), send(items)));
    return { items, answers };
  };
  return async (own) => {
    const { items, answers } = (open ??= begin());
    const end = items.push(...own);
    return (await answers).slice(end - own.length, end);
  };
}
