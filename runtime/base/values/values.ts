/** SQL values, operations and results. */

/** Integers are always bigint, so that all 64 bits are kept and 1 differs from 1.0. */
export type SqlValue = null | bigint | number | string | Uint8Array;

/** A parameter whose text each database takes in a form of its own (typed.ts). */
export interface TypedText {
  readonly type: "decimal" | "timestamp" | "json";
  readonly text: string;
}

/** What callers can send. Results have only `SqlValue`s, with the names of their types. */
export type ParameterValue =
  | SqlValue
  | boolean
  | TypedText
  | { readonly type: "array"; readonly items: readonly ParameterValue[] };

export interface SqlOperation {
  readonly kind: "sql";
  readonly statement: string;
  /** Values by position, or by name without the leading sign. */
  readonly parameters: readonly ParameterValue[] | Readonly<Record<string, ParameterValue>>;
  /** If another number of rows is changed (or returned, by a query), the branch votes no; null: any number. */
  readonly expectRows: number | null;
  /** true: rows that are read are locked as if they were written, so that other such reads wait. Default: false. */
  readonly forUpdate?: boolean;
  /** true: where the database has no such lock to give, the statement runs without it. Default: it is refused. */
  readonly isLockOptional?: boolean;
  /** The result is the database's own reply (drivers/native.ts). Absent: it is an ordinary result. */
  readonly native?: NativeCommand;
}

/**
 * The position is the command's number in packed work. Only MariaDB and MySQL take `prepare`, which describes a statement,
 * and `execute`, whose one parameter has all values in their binary protocol.
 */
export const nativeCommands = ["query", "prepare", "execute"] as const;
export type NativeCommand = (typeof nativeCommands)[number];

/** Runs an operation that the participant's owner has defined (docs/reference/applications.md). */
export interface CallOperation {
  readonly kind: "call";
  readonly name: string;
  readonly arguments: Readonly<Record<string, ParameterValue>>;
}

/** Adds a message to a topic of the participant. It can be read as soon as the transaction has committed. */
export interface MessageOperation {
  readonly kind: "message";
  readonly topic: string;
  /** Messages with the same key keep their order; "": the message has none. */
  readonly key: string;
  /** JSON. */
  readonly body: string;
  /** How long nobody sees the message after the commit, in milliseconds. */
  readonly delayMs: number;
}

/**
 * Moves a consumer past messages that the transaction handles: it commits only if nobody else has moved the consumer. So
 * each message has its effect once.
 */
export interface TakeOperation extends ConsumerLane {
  readonly kind: "take";
  /** The position up to which the consumer had taken messages; 0: none. */
  readonly after: number;
  /** The position of the last message that this transaction handles. */
  readonly through: number;
  /** The participant whose application gets the messages, and knows repeats by its inbox. Only the coordinator reads it. */
  readonly inbox?: string;
}

/** Notes that the message after `after` could not be handled. After `attempts` failures it is parked, and others go on. */
export interface FailOperation extends ConsumerLane {
  readonly kind: "fail";
  readonly after: number;
  /** The position of the message. */
  readonly position: number;
  readonly reason: string;
  readonly attempts: number;
}

/** Says what becomes of a parked message. */
export interface ParkedOperation extends Pick<TakeOperation, "topic" | "consumer" | "inbox"> {
  readonly kind: "parked";
  readonly position: number;
  /** again: a worker gets it once more. done: it was handled, or is dropped. failed: it stays parked, with `reason`. */
  readonly state: "again" | "done" | "failed";
  readonly reason: string;
}

/** Deletes a consumer, with what it has parked: no message is kept for it any more. */
export interface ForgetOperation extends Pick<ConsumerLane, "topic" | "consumer"> {
  readonly kind: "forget";
}

/** Takes a consumer back, so that it gets the messages after this position again. Cursors before it stay. */
export interface RewindOperation extends Pick<ConsumerLane, "topic" | "consumer"> {
  readonly kind: "rewind";
  readonly after: number;
}

/** Only a coordinator sends it, for a batch of a consumer (participant/tables/receipts.ts). */
export interface ReceiptOperation extends Pick<TakeOperation, "topic" | "consumer" | "lane" | "after" | "through"> {
  readonly kind: "receipt";
  /**
   * keep: a home stores the receipt, unless `through` is 0, and returns the one before. note: the sender stores it, if the
   * home has lost none. settle: the sender takes the lane to where the home is.
   */
  readonly act: "keep" | "note" | "settle";
  /** For `keep` the sender, and otherwise the home. */
  readonly other: string;
  /** What `keep` has returned. */
  readonly found: number;
  /**
   * alone: the batch has worked only at this home. shared: also elsewhere. inbox: the home knows repeats. For
   * `settle`, unproven: the home may have lost its receipts without its data.
   */
  readonly effects: "alone" | "shared" | "inbox" | "unproven";
}

/** In place of a lane's number, in the receipts of messages that were parked. */
export const RETRIES_LANE = 65_534;

/**
 * In place of a lane's number. `take` then moves each cursor that lies between `after` and `through`, and `fail` parks its
 * message at once, without taking the messages before it.
 */
export const ALL_LANES = 65_535;

/** Messages whose keys have the same hash are in the same lane, and each lane of a consumer is taken in order. */
export interface ConsumerLane {
  readonly topic: string;
  readonly consumer: string;
  /** From 0. */
  readonly lane: number;
  /** How many lanes the consumer has. */
  readonly lanes: number;
}

/** Takes a lock that ends by itself, renews it or gives it back. Returns its token, which rises with each holder. */
export interface LeaseOperation {
  readonly kind: "lease";
  readonly lock: string;
  /** Who holds it. The name is to be another one for each process that can hold it, and each time that it begins. */
  readonly holder: string;
  /** How long it is kept, in milliseconds; 0: the holder gives it back. */
  readonly keepMs: number;
  /** The token that the holder has: the branch votes no if somebody else has held the lock since. 0: none, take it. */
  readonly token: number;
}

/** Votes no if this participant has seen a higher token of the lock: somebody else has held it since. */
export interface FenceOperation {
  readonly kind: "fence";
  readonly lock: string;
  /** The participant that keeps the lock; "": the one that runs this. */
  readonly at: string;
  readonly token: number;
}

/** What a coordinator tells a participant of a ticket (docs/reference/tickets.md). */
export interface TicketOperation {
  readonly kind: "ticket";
  /**
   * give: a service will join with it. release: its holder has worked through nemcon, so it need not join in SQL.
   * fail: the call that carried it has failed, and the transaction aborts. await: its service may have answered while its
   * PREPARE was under way, and the answer to this operation waits for that PREPARE.
   */
  readonly act: "give" | "release" | "fail" | "await";
  /** The ticket's SHA-256, in hex: participants never see a ticket. Empty in what callers send. */
  readonly hash: string;
  /** How the call has failed, for people. With `give`: how it has failed in an earlier attempt, if that matters. */
  readonly failure: string;
  /** In a caller's request for a ticket: an earlier ticket, whose part must no longer be closing. No participant gets it. */
  readonly afterClosing?: string;
  /** In a caller's request for a ticket: its repeats have the same one, and get the same ticket. No participant gets it. */
  readonly requestId?: string;
}

/** An operation on nemcon's own tables in the participant's database (participant/tables). */
export type TableOperation =
  | MessageOperation
  | TakeOperation
  | FailOperation
  | ParkedOperation
  | ForgetOperation
  | RewindOperation
  | ReceiptOperation
  | LeaseOperation
  | FenceOperation
  | TicketOperation;

export type BranchOperation = SqlOperation | CallOperation | TableOperation;

/** The idempotency key of a transaction, as its coordinator puts it in front of each branch's work. */
export interface TransactionKey {
  /** The identity of the caller: nobody reads the answers of another one. */
  readonly caller: string;
  readonly key: string;
  /** The hash of what an interactive transaction's caller has said of its request. */
  readonly fingerprint?: Uint8Array;
}

/** What a branch is asked for besides its operations. */
export type WorkHeading =
  /** Nothing. */
  | { readonly kind: "none" }
  /** To do the work only if no transaction with this key has committed here. */
  | ({
      readonly kind: "key";
      /** A hash of the whole request; empty: the transaction is interactive. */
      readonly payload: Uint8Array;
    } & TransactionKey)
  /** To store, with the key, the value that a client's function returned. */
  | { readonly kind: "value"; readonly value: string }
  /** What the transaction with this key did here, if there was one. */
  | ({ readonly kind: "recall" } & TransactionKey)
  /** To wait, before the vote, for parts whose PREPARE is under way. Such work has no operations. */
  | { readonly kind: "closing" }
  /** To run several transactions as one (coordinator/convoys/convoys.ts): `counts` says how many operations are each one's. */
  | {
      readonly kind: "convoy";
      readonly counts: readonly number[];
      /** One for each member, in their order; absent: none has a key. */
      readonly keys?: readonly MemberKey[];
    };

/** The idempotency key of a convoy's member, which is stored as if the member had run alone. */
export interface MemberKey extends TransactionKey {
  readonly transaction: string;
  readonly payload: Uint8Array;
  /** How many of the convoy's results are this member's. */
  readonly resultCount: number;
}

export interface BranchWork {
  /** The name of the caller who sent it to the coordinator; empty: none is known. */
  readonly caller: string;
  readonly heading: WorkHeading;
  readonly operations: readonly BranchOperation[];
}

export interface OperationResult {
  /** Rows changed, or returned by a query. */
  readonly rowsAffected: number;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly SqlValue[])[];
  /** The type of each column, as a database server names it. Absent: each value has its own, as in SQLite. */
  readonly types?: readonly string[];
  /** The statement was to lock what it reads, and the database had no such lock to give. */
  readonly unlocked?: true;
}

/** Limits of requests and results. docs/reference/limits.md says what happens above each. */
export const limits = {
  messageBytes: 4 * 1024 * 1024,
  /** In one message of a stream. They are all begun or refused before the coordinator does anything else. */
  submitsPerMessage: 1_000,
  /** Repeated requests that wait for one transaction, or with one idempotency key. */
  waitingRetries: 1_000,
  operationsPerBranch: 1_000,
  participantsPerTransaction: 64,
  ticketsPerTransaction: 64,
  rowsPerResult: 10_000,
  resultBytesPerBranch: 1024 * 1024,
  /** Half of the largest message that the client library accepts. */
  resultBytesPerTransaction: 8 * 1024 * 1024,
  /** The longest idempotency key, in characters. */
  keyLength: 256,
  /** The longest name of a topic, a consumer or a lock, and the longest key of a message, in characters. */
  nameLength: 256,
  /** The most lanes of a consumer. */
  lanes: 256,
  /** The most transactions or messages in an answer that lists them. */
  itemsPerPage: 1_000,
  /** Of a page of a list, about: it has to fit in one message. */
  bytesPerPage: 3_000_000,
  /** How deep the JSON of a request or a message may be nested. */
  jsonDepth: 100,
  /** How deep an array that is a parameter may be nested: as in PostgreSQL. */
  arrayDepth: 6,
  /** The longest JSON value that is stored with a key, in characters. */
  keyValueLength: 64 * 1024,
} as const;
