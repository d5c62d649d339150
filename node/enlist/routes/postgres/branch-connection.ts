/** A connection of node-postgres through the participant. The driver's own `Query` converts parameters and rows. */

import { EventEmitter } from "node:events";

import type { Parameter } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import { recorderInto, type PgClasses, type PgQuery } from "../../packages/pg.ts";
import type { PgConnection, PgRows } from "./driver.ts";
import type { BranchSession } from "../branch/session.ts";

const LATE = "A statement has exceeded its query_timeout, so its result is unknown.";

export class BranchPgConnection extends EventEmitter implements PgConnection {
  private readonly session: BranchSession;
  private readonly classes: PgClasses;

  constructor(session: BranchSession, classes: PgClasses) {
    super();
    this.session = session;
    this.classes = classes;
  }

  query<Row>(config: string | object, values?: readonly unknown[]): Promise<PgRows<Row>> {
    return new Promise((resolve, reject) => {
      const query = new this.classes.Query(config, values);
      query._result._types ??= this.classes.types;
      query.callback = (error, result) => (error ? reject(error) : resolve(result));
      const timeoutMs = Number(propertyOf(config, "query_timeout") ?? this.classes.timeoutMs);
      const timer = timeoutMs > 0 ? setTimeout(() => reject(this.session.scope.refuse(LATE)), timeoutMs) : undefined;
      this.run(query)
        .finally(() => clearTimeout(timer))
        .catch(reject);
    });
  }

  /** The driver's `DatabaseError`. */
  errorOf(fields: object): Error {
    const { message, ...rest } = fields as Pick<Error, "message">;
    return Object.assign(Object.setPrototypeOf(new Error(message), this.classes.error) as Error, rest);
  }

  private async run(query: PgQuery): Promise<void> {
    const { session, classes } = this;
    const { text, binary, types } = query;
    if (binary === true || Array.isArray(types) || text === undefined) {
      const what = text === undefined ? "A name without text" : binary ? "The option binary" : "A list in types";
      throw session.scope.refuse(`${what} is refused on the branch route.`);
    }
    const bound: (readonly Parameter[])[] = [];
    const recorder = recorderInto(bound);
    const mistake = query.submit(recorder);
    if (mistake) throw mistake;
    // The driver could not convert a value, and has called back with that error.
    if (bound.length === 0) return;
    const { head, rows } = session.replyIn(await session.send(text, bound[0]), "postgres");
    if (head.error !== undefined) throw this.errorOf(head.error);
    const fields = head.fields.map((field) => Object.setPrototypeOf(field, classes.field) as object);
    if (fields.length + rows.length > 0) query.handleRowDescription({ fields });
    for (const row of rows) query.handleDataRow({ fields: row });
    query.handleCommandComplete({ text: head.tag }, recorder);
    query.handleReadyForQuery(recorder);
  }
}
