/**
 * Notices a scope that saves an entity of TypeORM which is older than that scope. The entity keeps its changes after an
 * abort, so a rerun would make them twice.
 */

import { memberAt } from "../../packages/members.ts";
import { currentScope } from "../../core/context.ts";

interface UpdateEvent {
  readonly entity?: object;
  readonly metadata: { readonly name: string };
}

/** For each entity, the transaction in which it was loaded or inserted; null: none. */
const origins = new WeakMap<object, string | null>();

export function watchEntities(dataSource: object): void {
  const noteOrigin = (entity: unknown): void => {
    if (typeof entity === "object" && entity !== null) origins.set(entity, currentScope()?.transactionId ?? null);
  };
  (memberAt(dataSource, "subscribers") as object[]).push({
    afterLoad: noteOrigin,
    afterInsert: ({ entity }: UpdateEvent) => noteOrigin(entity),
    beforeUpdate: ({ entity, metadata }: UpdateEvent): void => {
      const [scope, origin] = [currentScope(), entity && origins.get(entity)];
      if (scope !== undefined && origin !== undefined && origin !== scope.transactionId)
        scope.once ??= `the change of a ${metadata.name} that was loaded before the transaction`;
    },
  });
}
