/** A connection goes back to its pool with the settings that it was taken with, whatever the transaction's outcome. */

import { isHarmlessSetting, settingChanges } from "../../../../runtime/databases/sql/index.ts";
import type { DriverStatement } from "../../core/ports.ts";
import { RECORDING_PATH } from "./notifications.ts";
import { restoringSettings, type SessionState } from "./session-state.ts";

export class TakenSettings {
  private readonly session: SessionState;
  private readonly ofFunctions: readonly string[];
  private readonly values = new Map<string, string>();

  /** @param ofFunctions the settings that functions of the database set for the session */
  constructor(session: SessionState, ofFunctions: readonly string[]) {
    this.session = session;
    this.ofFunctions = ofFunctions;
  }

  /** To be called before each statement, and before the session notes it. */
  async note({ facts, values }: DriverStatement): Promise<void> {
    const named = settingChanges(facts.settings, values).flatMap(({ name, isLocal }) => (isLocal ? [] : (name ?? [])));
    const unknown = [...this.ofFunctions, ...named].filter((name) => !this.values.has(name));
    if (unknown.length === 0) return;
    const bases = await this.session.readBases(unknown);
    for (const name of unknown) this.values.set(name, bases.get(name)?.replace(RECORDING_PATH, "") ?? "");
  }

  /**
   * After RESET ALL, PostgreSQL can't list the custom settings that were lost. An object that the service has put on the
   * connection is shared with the stand-ins, and may say that the session still has the request's settings.
   */
  canRestore(connection: object): boolean {
    if (this.values.keys().every(isHarmlessSetting)) return true;
    const mayBeNote = ([name, value]: [string, unknown]): boolean =>
      name !== "ssl" && (value instanceof Map || (value instanceof Object && value.constructor === Object));
    return !this.values.has("all") && !Object.entries(connection).some(mayBeNote);
  }

  get restoring(): string[] {
    return restoringSettings([...this.values.keys()], this.values, false);
  }
}
