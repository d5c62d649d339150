/** Lists that the state machines keep. */

/** The list with one more item. It takes no more memory than it needs: one that grows gets room for many more. */
export function withOne<Item>(list: readonly Item[], item: Item): readonly Item[] {
  const longer = Array<Item>(list.length + 1);
  for (let at = 0; at < list.length; at += 1) longer[at] = list[at] as Item;
  longer[list.length] = item;
  return longer;
}
