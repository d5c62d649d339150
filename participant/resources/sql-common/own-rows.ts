/**
 * The ids of the rows that a participant may have in its table of marks, or of tickets. The table is listed only once for
 * each claim on the database, since a listing also reads every dead row that an old snapshot keeps.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import { transactionOf } from "../external/parts.ts";

export class OwnRows {
  readonly ids = new Set<string>();
  private listedUnder: object | null = null;

  /**
   * The rows of transactions that `needed` does not return. A new claim may be on a server that has other rows.
   *
   * @param list returns null while the table can't be listed, and is then called again the next time
   */
  async unneeded(
    claim: object,
    list: () => Promise<readonly string[] | null>,
    needed: () => ReadonlySet<TransactionId>,
  ): Promise<string[]> {
    const listed = claim === this.listedUnder ? null : await list();
    for (const id of listed ?? []) this.ids.add(id);
    if (listed !== null) this.listedUnder = claim;
    const kept = needed();
    return [...this.ids].filter((id) => !kept.has(transactionOf(id)));
  }
}
