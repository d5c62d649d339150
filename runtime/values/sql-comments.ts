/** Block comments in PostgreSQL's SQL, which nest. */

/** @param from the place after the comment's opening mark */
export function endOfComment(sql: string, from: number): number {
  let depth = 1;
  for (const { 0: mark, index } of sql.slice(from).matchAll(/\/\*|\*\//g))
    if ((depth += mark === "/*" ? 1 : -1) === 0) return from + index + 2;
  return sql.length;
}
