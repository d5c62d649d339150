/** Tells a scope which of the instances that it saves are older than itself, by Sequelize's public hooks. */

import { propertyOf } from "../../../endings.ts";
import { currentScope } from "../../core/context.ts";

interface Instance {
  /** `reload` replaces it. */
  readonly dataValues: object;
  changed(field: string): boolean;
}

interface Hooked {
  addHook(name: string, hook: (subject: Instance, options: { readonly fields: string[] }) => void): unknown;
}

/** The instances that were loaded or created outside any open scope. */
const older = new WeakSet<object>();

export function watchInstances(sequelize: object): void {
  const hooked = sequelize as Hooked;
  for (const name of ["afterFind", "afterCreate", "afterBulkCreate"])
    hooked.addHook(name, (found) => {
      if (currentScope()?.isClosed !== false) noteOlder(found);
    });
  hooked.addHook("afterUpdate", (instance, { fields }) => {
    if (!older.has(instance)) return;
    const { dataValues } = instance;
    currentScope()?.savedObjects.push({
      object: instance,
      model: instance.constructor.name,
      fields: fields.filter((field) => instance.changed(field)),
      isReloaded: () => instance.dataValues !== dataValues,
    });
  });
}

/** Included instances are among an instance's values. */
function noteOlder(found: unknown): void {
  if (Array.isArray(found)) return found.forEach(noteOlder);
  const values = propertyOf(found, "dataValues");
  if (!values || older.has(found as object)) return;
  older.add(found as object);
  noteOlder(Object.values(values));
}
