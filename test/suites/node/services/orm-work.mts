/** The work that every ORM must do under a ticket as it does without one. */

/** @returns which of four writes at once have succeeded. The rows that stay are a, c and d */
export async function mixedWork<Db>(
  root: NoInfer<Db>,
  transaction: (body: (db: Db) => Promise<unknown>) => PromiseLike<unknown>,
  insert: (db: Db, id: string) => PromiseLike<unknown>,
): Promise<(true | string)[]> {
  await insert(root, "a");
  const all = await Promise.allSettled([
    insert(root, "a"),
    transaction(async (db) => (await insert(db, "b"), insert(db, "b"))),
    transaction(async (db) => insert(db, "c")),
    insert(root, "d"),
  ]);
  return all.map((each) => each.status === "fulfilled" || String(each.reason));
}
