/** Tells a run of `transact` which instances it saves, by Sequelize's public hooks (effects/saved-objects.ts). */

import { currentScope } from "../../core/context.ts";

interface Instance {
  /** `reload` replaces it. */
  readonly dataValues: Record<string, unknown>;
  isNewRecord: boolean;
  changed(field?: string, isChanged?: boolean): string[] | false;
  previous(field: string): unknown;
  set(values: object, options: object): unknown;
}

interface Hooked {
  addHook(name: string, hook: (instance: Instance) => void): unknown;
}

const rewoundValues = new WeakSet<object>();

export function watchInstances(sequelize: object): void {
  // The first of these also runs for a save without changes.
  for (const name of ["beforeValidate", "beforeCreate", "beforeUpdate", "beforeDestroy", "beforeRestore"])
    (sequelize as Hooked).addHook(name, noteSave);
}

function noteSave(instance: Instance): void {
  const scope = currentScope();
  if (scope?.ticket !== null || scope.isClosed) return;
  const { dataValues, isNewRecord } = instance;
  const fields = (!isNewRecord && instance.changed()) || [];
  const before = { ...dataValues, ...Object.fromEntries(fields.map((field) => [field, instance.previous(field)])) };
  const rewind = (): void => {
    instance.isNewRecord = isNewRecord;
    for (const name of Object.keys(instance.dataValues)) Reflect.deleteProperty(instance.dataValues, name);
    Object.assign(instance.dataValues, before);
    // This makes them the previous values too.
    instance.set({}, { raw: true });
    if (isNewRecord) for (const name of Object.keys(before)) instance.changed(name, true);
    rewoundValues.add(instance.dataValues);
  };
  const model = instance.constructor.name;
  scope.savedObjects.push({ object: instance, model, fields, isRewound: rewoundValues.has(dataValues), rewind });
}
