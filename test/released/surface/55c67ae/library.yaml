# Written from release 55c67ae by tools/snapshot-release.ts. Never edit it.
members:
  nemcon:
    AbortReason:
      (type): "@AbortReason"
    Aborted:
      (type): "@Aborted"
    BeginOptions:
      (type): "@BeginOptions"
    Branch:
      (type): "@Branch"
    BudgetOptions:
      (type): "@BudgetOptions"
    CallOptions:
      (type): "@CallOptions"
    Client:
      (type): "@Client"
    Committed:
      (type): "@Committed"
    ConnectOptions:
      (type): "@ConnectOptions"
    Expectation:
      (type): "@Expectation"
    Forgotten:
      (type): "@Forgotten"
    NemconError:
      (value):
        (new):
          (takes):
            parameter 1: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'LINK_BROKEN' | 'MESSAGE_TOO_LARGE' | 'NODE_NAME_TAKEN' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'OVERLOADED' | 'PARTICIPANT_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
            parameter 2: string
            parameter 3?: "@ErrorOptions"
          (result): "@NemconError"
        is:
          (takes):
            parameter 1: unknown
            parameter 2?: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'LINK_BROKEN' | 'MESSAGE_TOO_LARGE' | 'NODE_NAME_TAKEN' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'OVERLOADED' | 'PARTICIPANT_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
          (result): boolean
        from:
          (takes):
            parameter 1: unknown
          (result): "@NemconError"
        fromWire:
          (takes):
            parameter 1: string
            parameter 2: string
            parameter 3?: "@ErrorOptions"
          (result): "@NemconError"
      (type): "@NemconError"
    Operation:
      (type): "@Operation"
    Outcome:
      (type): "@Outcome"
    Parameter:
      (type): "@Parameter"
    Parameters:
      (type): "@Parameters"
    Real:
      (value):
        (new):
          (takes):
            parameter 1: number
          (result): "@Real"
      (type): "@Real"
    Result:
      (value):
        (new):
          (takes):
            parameter 1: number
            parameter 2:
              (item): string
            parameter 3:
              (item):
                (item): "@Value"
          (result): "@Result"
      (type): "@Result"
    SubmitRequest:
      (type): "@SubmitRequest"
    TransactOptions:
      (type): "@TransactOptions"
    Transacted:
      (type): "@Transacted"
    Transaction:
      (type): "@Transaction"
    TransactionAborted:
      (value):
        (new):
          (takes):
            parameter 1: "@Aborted"
          (result): "@TransactionAborted"
      (type): "@TransactionAborted"
    TransactionStatus:
      (type): "@TransactionStatus"
    Unknown:
      (type): "@Unknown"
    Value:
      (type): "@Value"
    connect:
      (value):
        (takes):
          parameter 1:
            - string
            - (item): string
          parameter 2?: "@ConnectOptions"
        (result): "@Client"
    real:
      (value):
        (takes):
          parameter 1: number
        (result): "@Real"
  nemcon/participant:
    BranchStatus:
      (type): "@BranchStatus"
    Participant:
      (type): "@Participant"
    RunningParticipant:
      (type): "@RunningParticipant"
    ServeParticipant:
      (type): "@ServeParticipant"
    SqliteResource:
      (type): "@SqliteResource"
    SqliteResourceOptions:
      (type): "@SqliteResourceOptions"
    openSqliteResource:
      (value):
        (takes):
          parameter 1: "@SqliteResourceOptions"
        (result): "@SqliteResource"
    serveParticipant:
      (value):
        (takes):
          parameter 1: "@ParticipantConfig"
          parameter 2: "@ServeParticipant"
        (result):
          (Promise): "@RunningParticipant"
  nemcon/testing:
    Fate:
      (type): "@Fate"
    SentMessage:
      (type): "@SentMessage"
    SimulatedBranch:
      (type): "@SimulatedBranch"
    SimulatedClient:
      (type): "@SimulatedClient"
    SimulatedCluster:
      (type): "@SimulatedCluster"
    SimulatedClusterOptions:
      (type): "@SimulatedClusterOptions"
    SimulatedSubmit:
      (type): "@SimulatedSubmit"
    SimulatedTransaction:
      (type): "@SimulatedTransaction"
    simulatedCluster:
      (value):
        (takes):
          parameter 1: "@SimulatedClusterOptions"
        (result):
          (Promise): "@SimulatedCluster"
  nemcon/coordinator:
    Coordinator:
      (type): "@Coordinator"
    RunningCoordinator:
      (type): "@RunningCoordinator"
    ServeCoordinator:
      (type): "@ServeCoordinator"
    SubmitRequest:
      (type): "@SubmitRequest2"
    TransactionStatus:
      (type): "@TransactionStatus2"
    serveCoordinator:
      (value):
        (takes):
          parameter 1: "@CoordinatorConfig"
          parameter 2: "@ServeCoordinator"
        (result):
          (Promise): "@RunningCoordinator"
definitions:
  AbortReason: "'BRANCH_LOST' | 'CANCELLED' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'LIMIT_EXCEEDED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'TIMEOUT' | 'VOTED_NO'"
  Aborted:
    kind: "'aborted'"
    transaction: string
    reason: "@AbortReason"
    detail: string
    participant: null | string
  AcceptorAddress:
    node: string
    address: string
  Answer:
    - outcome: "'committed'"
      results:
        (Map): Uint8Array
      heuristic: boolean
    - outcome: "'aborted'"
      reason: "'BRANCH_LOST' | 'CANCELLED' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'LIMIT_EXCEEDED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'TIMEOUT' | 'VOTED_NO'"
      detail: string
      participant: null | string
    - outcome: "'pending'"
      state: "@PublicState"
      participants:
        (item): string
      waitingFor?: string
    - outcome: "'forgotten'"
    - outcome: "'not-mine'"
    - outcome: "'unknown'"
  BeginOptions:
    protocol?: string
    initiator?: string
    timeoutMs?: number
    signal?: AbortSignal
  Branch:
    sql:
      (takes):
        parameter 1: string
        parameter 2?: "@Parameters"
        parameter 3?:
          timeoutMs?: number
          signal?: AbortSignal
          expect?: "@Expectation"
          last?: boolean
      (result):
        (Promise): "@Result"
  BranchStatus:
    transaction: string
    protocol: "@ProtocolName"
    state: "@PublicState"
    coordinator: string
    participants:
      (item): string
    sinceMs: number
  BudgetOptions:
    ratio: number
    reserve: number
  CallOptions:
    timeoutMs?: number
    signal?: AbortSignal
  Client:
    submit:
      (takes):
        parameter 1: "@SubmitRequest"
      (result):
        (Promise): "@Outcome"
    begin:
      (takes):
        parameter 1?: "@BeginOptions"
      (result):
        (Promise): "@Transaction"
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result):
            (Promise): generic
        parameter 2?: "@TransactOptions"
      (result):
        (Promise):
          - "@Aborted | @Forgotten | @Unknown"
          - kind: "'committed'"
            transaction: string
            results:
              (any key):
                (item): "@Result"
            heuristic: boolean
            value: generic
    query:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3?: "@Parameters"
        parameter 4?: "@CallOptions"
      (result):
        (Promise): "@Result"
    transaction:
      (takes):
        parameter 1: string
        parameter 2?: "@CallOptions"
      (result):
        (Promise): "@TransactionStatus"
    transactions:
      (takes):
        parameter 1?:
          timeoutMs?: number
          signal?: AbortSignal
          state?: string
      (result):
        (AsyncGenerator): "@TransactionStatus"
    watch:
      (takes):
        parameter 1?:
          timeoutMs?: number
          signal?: AbortSignal
          transaction?: string
      (result):
        (AsyncGenerator): "@TransactionStatus"
    close:
      (takes): {}
      (result): unknown
  Code: 0 | 1 | 10 | 11 | 12 | 13 | 14 | 15 | 16 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9
  Committed:
    kind: "'committed'"
    transaction: string
    results:
      (any key):
        (item): "@Result"
    heuristic: boolean
  ConnectOptions:
    defaultTimeoutMs?: number = 10000
    protocol?: string
    retryBudget?: "@BudgetOptions"
    inFlight?: number = 1024
    bigint?: boolean
  Coordinator:
    reconfigure:
      (takes):
        parameter 1:
          (item): "@AcceptorAddress"
        parameter 2: string
      (result): boolean
    keptGroups:
      (takes): {}
      (result):
        (item): "@KeptGroup"
    checkReconfigurable:
      (takes): {}
      (result): unknown
    submit:
      (takes):
        parameter 1: "@SubmitRequest2"
        parameter 2: "@Tell"
      (result): string
    begin:
      (takes):
        parameter 1: string
        parameter 2?: number
        parameter 3?: string
      (result):
        id: string
        protocol: "@ProtocolName"
        idleMs: number
    execute:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3: Uint8Array
        parameter 4: number
        parameter 5?: boolean
      (result):
        (Promise): "@Executed"
    commit:
      (takes):
        parameter 1: string
        parameter 2: number
        parameter 3: "@Tell"
      (result): unknown
    abort:
      (takes):
        parameter 1: string
        parameter 2: "@Tell"
      (result): unknown
    status:
      (takes):
        parameter 1: string
      (result):
        (Promise): "@TransactionStatus2"
    list:
      (takes):
        parameter 1: string
        parameter 2: number
        parameter 3: string
      (result): "@Page"
    missing:
      (takes):
        parameter 1: string
      (result): string
    openNow:
      (takes): {}
      (result):
        (item): "@TransactionStatus2"
    watch:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@TransactionStatus2"
          (result): unknown
      (result):
        (takes): {}
        (result): unknown
    refusals:
      (takes): {}
      (result): "@Refusals | null"
    drain:
      (takes): {}
      (result): unknown
    close:
      (takes): {}
      (result): unknown
  CoordinatorConfig:
    cluster: string
    node: string
    host: string
    listen: string
    directory: string
    acceptors:
      (item): string
    protocol:
      unsafe: "'allowed' | 'refused'"
      default: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast'"
    times:
      voteMs: number
      acknowledgementMs: number
      retryCapMs: number
      idleMs: number
    outcomes:
      keepMs: number
      maxBytes: number
    limits:
      queue: number
      participants: number
      operations: number
      peers: number
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    faults: "@Faults"
  ErrorOptions:
    retryAfterMs?: number
    cause?: unknown
    details?:
      (any key): string
  Executed:
    - kind: "'done'"
      result: Uint8Array
    - kind: "'ended'"
      result: Uint8Array
      answer: "@Answer"
    - kind: "'aborted'"
      reason: "'BRANCH_LOST' | 'CANCELLED' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'LIMIT_EXCEEDED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'TIMEOUT' | 'VOTED_NO'"
      detail: string
  ExitCode: 0 | 1 | 2 | 64 | 70 | 74 | 75 | 78
  Expectation:
    rows: number
  Fate:
    - "'arrives' | 'is lost'"
    - lateMs: number
  Faults:
    killBeforeWrite?: number
    killAfterWrite?: number
    noSync?: "true"
  Forgotten:
    kind: "'forgotten'"
    transaction: string
  KeptGroup:
    open: number
    held: number
    unknown: boolean
    version: number
    from: string
    acceptors:
      (item):
        node: string
        address: string
    reason: string
    atMs: number
  Log: {}
  NemconError:
    name: "'NemconError'"
    reason: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'LINK_BROKEN' | 'MESSAGE_TOO_LARGE' | 'NODE_NAME_TAKEN' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'OVERLOADED' | 'PARTICIPANT_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
    retryAfterMs: null | number
    details:
      (any key): string
    code: "@Code"
    exitCode: "@ExitCode"
    retryable: boolean
  Operation:
    sql: string
    parameters?: "@Parameters"
    expect?: "@Expectation"
  OperationResult:
    rowsAffected: number
    columns:
      (item): string
    rows:
      (item):
        (item): "@Value2"
  Outcome: "@Aborted | @Committed | @Forgotten | @Unknown"
  Page:
    transactions:
      (item): "@TransactionStatus2"
    next: string
  Parameter: "@Real | Uint8Array | bigint | boolean | null | number | string"
  Parameters:
    - (any key): "@Parameter"
    - (item): "@Parameter"
  Participant:
    branches:
      (takes): {}
      (result):
        (item): "@BranchStatus"
    close:
      (takes): {}
      (result): unknown
  ParticipantConfig:
    cluster: string
    node: string
    host: string
    listen: string
    database: string
    coordinators:
      (item): string
    times:
      decisionMs: number
      voteMs: number
      retryCapMs: number
      idleMs: number
      lockWaitMs: number
    limits:
      rows: number
      resultBytes: number
      peers: number
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    faults: "@Faults"
  ProtocolName: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
  PublicState: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'heuristic' | 'in-doubt' | 'preparing'"
  QueryLimits:
    rows?: number
    bytes?: number
    isOver?:
      (takes): {}
      (result): boolean
  Real:
    value: number
  Refusals:
    refused: number
    waiting:
      (any key): number
  Result:
    rowsAffected: number
    columns:
      (item): string
    rows:
      (item):
        (item): "@Value"
    objects:
      (takes): {}
      (result):
        (item):
          (any key): "@Value"
  RunningCoordinator:
    node: string
    address: string
    incarnation: number
    coordinator: "@Coordinator"
    close:
      (takes): {}
      (result):
        (Promise): unknown
  RunningParticipant:
    node: string
    address: string
    incarnation: number
    participant: "@Participant"
    close:
      (takes): {}
      (result):
        (Promise): unknown
  SentMessage:
    from: string
    to: string
    kind: string
  ServeCoordinator:
    log: "@Log"
    software?: string
    onFatal?:
      (takes):
        parameter 1: "@NemconError"
      (result): never
  ServeParticipant:
    log: "@Log"
    software?: string
    onFatal?:
      (takes):
        parameter 1: "@NemconError"
      (result): never
  SimulatedBranch:
    sql:
      (takes):
        parameter 1: string
        parameter 2?: "@Parameters"
        parameter 3?:
          expect?: "@Expectation"
      (result):
        (Promise): "@Result"
  SimulatedClient:
    submit:
      (takes):
        parameter 1: "@SimulatedSubmit"
      (result):
        (Promise): "@Outcome"
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@SimulatedTransaction"
          (result):
            (Promise): generic
        parameter 2?:
          protocol?: string
          timeoutMs?: number = 10000
      (result):
        (Promise):
          - "@Aborted | @Forgotten | @Unknown"
          - kind: "'committed'"
            transaction: string
            results:
              (any key):
                (item): "@Result"
            heuristic: boolean
            value: generic
  SimulatedCluster:
    client: "@SimulatedClient"
    nowMs: number
    run:
      (takes):
        parameter 1: number
      (result):
        (Promise): unknown
    until:
      (takes):
        parameter 1:
          (Promise): generic
        parameter 2?: number
      (result):
        (Promise): generic
    settled:
      (takes):
        parameter 1?: number
      (result):
        (Promise): boolean
    kill:
      (takes):
        parameter 1: string
        parameter 2?: "'after write' | 'before write' | 'now'"
      (result): unknown
    start:
      (takes):
        parameter 1: string
      (result): unknown
    isUp:
      (takes):
        parameter 1: string
      (result): boolean
    partition:
      (takes):
        parameter 1?:
          (item): string
      (result): unknown
    heal:
      (takes): {}
      (result): unknown
    messages:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@SentMessage"
          (result): "@Fate"
      (result): unknown
    query:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3?: "@Parameters"
      (result): "@Result"
    violations:
      (item): string
    diagram:
      (takes):
        parameter 1: string
      (result): string
    close:
      (takes): {}
      (result): unknown
  SimulatedClusterOptions:
    participants:
      (any key): string
    protocol?: "@ProtocolName"
    coordinators?: number = 1
    acceptors?: number = 0
    seed?: number = 1
  SimulatedSubmit:
    branches:
      (item):
        participant: string
        operations:
          (item): "@Operation"
    protocol?: string
    timeoutMs?: number = 10000
  SimulatedTransaction:
    id: string
    on:
      (takes):
        parameter 1: string
      (result): "@SimulatedBranch"
  SqlOperation:
    kind: "'sql'"
    statement: string
    parameters:
      - (any key): "@Value2"
      - (item): "@Value2"
    expectRows: null | number
  SqliteResource:
    guard: "@TriggerGuard"
    query:
      (takes):
        parameter 1: "@SqlOperation"
        parameter 2?: "@QueryLimits"
      (result): "@OperationResult"
    ways:
      alone: number
      grouped: number
      planned: number
    locks:
      (takes):
        parameter 1: string
      (result):
        (item): string
    openBranches:
      (item):
        transaction: string
        phase: "'active' | 'prepared'"
        rows: number
    close:
      (takes): {}
      (result): unknown
  SqliteResourceOptions:
    file: string
    journalDatabase: Database
    busyMs?: number
    ways?: "'alone' | 'cheapest' | 'grouped'"
    onOutsideWrite:
      (takes):
        parameter 1: string
        parameter 2: string
      (result): unknown
  SubmitRequest:
    branches:
      (item):
        participant: string
        operations:
          (item): "@Operation"
    protocol?: string
    retryConflicts?: boolean = false
    timeoutMs?: number
    signal?: AbortSignal
  SubmitRequest2:
    id: null | string
    protocol: string
    timeoutMs: number
    patienceMs: number
    branches:
      (item):
        participant: string
        work:
          (takes): {}
          (result): Uint8Array
  Tell:
    (takes):
      parameter 1: "@Answer"
    (result): unknown
  TransactOptions:
    attempts?: number = 5
    retryConflicts?: boolean = true
    timeoutMs?: number
    signal?: AbortSignal
    protocol?: string
    initiator?: string
  Transacted:
    - "@Aborted | @Forgotten | @Unknown"
    - kind: "'committed'"
      transaction: string
      results:
        (any key):
          (item): "@Result"
      heuristic: boolean
      value: generic
  Transaction:
    id: string
    wasLost: boolean
    on:
      (takes):
        parameter 1: string
      (result): "@Branch"
    commit:
      (takes):
        parameter 1?: "@CallOptions"
      (result):
        (Promise): "@Outcome"
    abort:
      (takes):
        parameter 1?:
          timeoutMs?: number
      (result):
        (Promise): "@Outcome"
  TransactionAborted:
    name: "'TransactionAborted'"
    outcome: "@Aborted"
  TransactionStatus:
    transaction: string
    protocol: string
    state: string
    reason: string
    detail: string
    participants:
      (item): string
    startedAt: Date | null
    endedAt: Date | null
  TransactionStatus2:
    transaction: string
    protocol: string
    state: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
    reason: "'' | 'BRANCH_LOST' | 'CANCELLED' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'LIMIT_EXCEEDED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'TIMEOUT' | 'VOTED_NO'"
    detail: string
    participants:
      (item): string
    startedAtMs: number
    endedAtMs: number
  TriggerGuard:
    valid:
      (takes): {}
      (result): boolean
    renew:
      (takes): {}
      (result): unknown
  Unknown:
    kind: "'unknown'"
    transaction: null | string
    detail: string
    howToAsk: string
  Value: Uint8Array | bigint | null | number | string
  Value2: Uint8Array | bigint | null | number | string
