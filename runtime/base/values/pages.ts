/** Pages of lists: an answer has a limited number of items, and of bytes. */

import { limits } from "./values.ts";

interface FirstPage<Item> {
  readonly items: Item[];
  readonly hasMore: boolean;
}

/** Takes no more items from the list than it needs. @param pageSize 0: all of them */
export function firstPage<Item>(list: Iterable<Item>, pageSize: number): FirstPage<Item> {
  if (pageSize === 0) return { items: [...list], hasMore: false };
  const items: Item[] = [];
  let bytes = 0;
  for (const item of list) {
    bytes += Buffer.byteLength(JSON.stringify(item));
    const isFull = items.length >= Math.min(pageSize, limits.itemsPerPage) || bytes > limits.bytesPerPage;
    if (isFull && items.length > 0) return { items, hasMore: true };
    items.push(item);
  }
  return { items, hasMore: false };
}

/** Those after a transaction, in the order of their ids. */
export function afterTransaction<Item extends { readonly transaction: string }>(
  list: Iterable<Item>,
  after: string,
): Item[] {
  return [...list]
    .filter(({ transaction }) => transaction > after)
    .toSorted((a, b) => (a.transaction < b.transaction ? -1 : 1));
}
