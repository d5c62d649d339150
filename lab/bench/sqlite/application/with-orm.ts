/** The service of posts, written with Express and Kysely. They are loaded from the user's project. */

import type { RequestListener, ServerResponse } from "node:http";
import type Database from "better-sqlite3";
import { kyselyDialect, type enlistSqlite } from "../../../../orm/index.ts";
import { requireInProject } from "./packages.ts";

type Handler = (request: { readonly params: { readonly author: string } }, response: ServerResponse) => Promise<void>;
type Express = RequestListener &
  Record<"get" | "post", (path: string, handler: Handler) => void> & { use(middleware: unknown): void };
type Clause = "selectFrom" | "selectAll" | "where" | "orderBy" | "limit" | "insertInto" | "values" | "returning";
type Builder = { [Name in Clause]: (...given: unknown[]) => Builder } & { execute(): Promise<unknown[]> };
type KyselyModule = Parameters<typeof kyselyDialect>[1] & {
  readonly Kysely: new (config: object) => Builder;
  readonly SqliteDialect: new (config: object) => object;
};

/** @param service null: Kysely has its own dialect for better-sqlite3 @param body the text of each new post */
export function ormListener(
  service: ReturnType<typeof enlistSqlite> | null,
  open: () => Database.Database,
  body: string,
): RequestListener {
  const kysely = requireInProject("kysely") as KyselyModule;
  const app = (requireInProject("express") as () => Express)();
  const dialect = service === null ? new kysely.SqliteDialect({ database: open() }) : kyselyDialect(service, kysely);
  const posts = new kysely.Kysely({ dialect });
  if (service !== null) app.use(service.middleware);
  app.get(
    "/:author",
    answerWith((author) =>
      posts.selectFrom("post").selectAll().where("author", "=", author).orderBy("id", "desc").limit(10),
    ),
  );
  app.post(
    "/:author",
    answerWith((author) => posts.insertInto("post").values({ author, body }).returning("id")),
  );
  return app;
}

function answerWith(queryOf: (author: number) => Builder): Handler {
  return async ({ params }, response) => {
    const rows = await queryOf(Number(params.author))
      .execute()
      .catch(() => null);
    response.statusCode = rows === null ? 500 : 200;
    response.end(`${JSON.stringify(rows ?? [])}\n`);
  };
}
