/** nemcon's own tables in a participant's database, and the operations on them. */

export { readTableChanges, writeTableChanges } from "./packed.ts";
export {
  inOrder,
  isAlwaysKept,
  storesKeys,
  usedByMembers,
  workOnTables,
  type BranchKey,
  type DatabaseOperation,
  type DefinedStatement,
  type FunctionOperation,
  type ResolvedWork,
  type TablesDone,
  type UndecidedChanges,
} from "./branch.ts";
export { MessageOrder, type OrderKey, type Release } from "./order.ts";
export { isBehindParked, parkedAhead } from "./consumers.ts";
export type { RefusedOperation, RowLock } from "./locked-rows.ts";
export { lockOfKey, refusedMessage, usedKey } from "./operations.ts";
export {
  DELIVERED,
  isRepeatable,
  RECEIPT_ROWS,
  receiptsBefore,
  receiptsIn,
  RENUMBERED_AT,
  RESTORED_WITH_DATA,
  UNKNOWN_POSITION,
} from "./receipt-rows.ts";
export {
  columnsOf,
  definitionsOf,
  keyIn,
  keyText,
  NO_PARKED_KEYS,
  ownTables,
  type Columns,
  type KeyOf,
  type NewMessage,
  type OwnTableName,
  type ParkedKeys,
  type StoredTables,
  type TableChange,
  type ValuesOf,
} from "./tables.ts";
export {
  laneOf,
  MESSAGE_BYTES,
  NAME_BYTES,
  sizeOfMessage,
  sizeOfName,
  slotOf,
  type LaneMessages,
  type StoredTopics,
} from "./topics.ts";
