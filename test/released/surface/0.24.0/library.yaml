# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  nemcon:
    AbortReason:
      (type): "@AbortReason"
    Aborted:
      (type): "@Aborted"
    AlreadyCommitted:
      (value):
        (new):
          (takes):
            parameter 1: "@Committed"
          (result): "@AlreadyCommitted"
      (type): "@AlreadyCommitted"
    Arguments:
      (type): "@Arguments"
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
    ConsumeOptions:
      (type): "@ConsumeOptions"
    ConsumerNotice:
      (type): "@ConsumerNotice"
    Decimal:
      (value):
        (new):
          (takes):
            parameter 1: string
          (result): "@Decimal"
      (type): "@Decimal"
    DefinedCall:
      (type): "@DefinedCall"
    Expectation:
      (type): "@Expectation"
    Fence:
      (type): "@Fence"
    Forgotten:
      (type): "@Forgotten"
    HandlingFailure:
      (type): "@HandlingFailure"
    HeldLock:
      (type): "@HeldLock"
    JoinedTransaction:
      (type): "@JoinedTransaction"
    LockOptions:
      (type): "@LockOptions"
    MessageHandler:
      (type): "@MessageHandler"
    MessageOptions:
      (type): "@MessageOptions"
    MessagingOperation:
      (type): "@MessagingOperation"
    NemconError:
      (value):
        (new):
          (takes):
            parameter 1: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
            parameter 2: string
            parameter 3?: "@ErrorOptions"
          (result): "@NemconError"
        is:
          (takes):
            parameter 1: unknown
            parameter 2?: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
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
    ReceivedMessage:
      (type): "@ReceivedMessage"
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
            parameter 4?:
              types?:
                (item): string
              unlocked?: "true"
          (result): "@Result"
      (type): "@Result"
    SqlStatement:
      (type): "@SqlStatement"
    SubmitOptions:
      (type): "@SubmitOptions"
    SubmitRequest:
      (type): "@SubmitOptions"
    TicketRequest:
      (type): "@TicketRequest"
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
            parameter 1:
              - "@Aborted"
              - sqlState?: string
                errorNumber?: number
                constraint?: string
                isOverloaded?: "true"
                isUnavailable?: "true"
                kind: "'aborted'"
                transaction: string
                reason: "@AbortReason"
                detail: string
                participant: null | string
            parameter 2?: ErrorOptions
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
          parameter 1?:
            - string
            - (item): string
          parameter 2?: "@ConnectOptions"
        (result): "@Client"
    decimal:
      (value):
        (takes):
          parameter 1: string
        (result): "@Decimal"
    newKey:
      (value):
        (takes): {}
        (result): string
    real:
      (value):
        (takes):
          parameter 1: number
        (result): "@Real"
  nemcon/embedded:
    EmbedOptions:
      (type): "@EmbedOptions"
    EmbeddedClient:
      (type): "@EmbeddedClient"
    EmbeddedParticipant:
      (type): "@EmbeddedParticipant"
    embed:
      (value):
        (takes):
          parameter 1: "@EmbedOptions"
        (result):
          (Promise): "@EmbeddedClient"
  nemcon/orm:
    AtomicRequestsOptions:
      (type): "@AtomicRequestsOptions"
    EnlistOptions:
      (type): "@EnlistOptions"
    EnlistedService:
      (type): "@EnlistedService"
    FullService:
      (type): "@FullService"
    GrpcService:
      (type): "@GrpcService"
    IdempotencyOptions:
      (type): "@IdempotencyOptions"
    MessagingService:
      (type): "@MessagingService"
    MeteredService:
      (type): "@MeteredService"
    NemconError:
      (value):
        (new):
          (takes):
            parameter 1: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
            parameter 2: string
            parameter 3?: "@ErrorOptions"
          (result): "@NemconError"
        is:
          (takes):
            parameter 1: unknown
            parameter 2?: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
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
    Service:
      (type): "@Service"
    TicketHeader:
      (type): "@TicketHeader"
    TicketOptions:
      (type): "@TicketOptions"
    drizzleDatabase:
      (value):
        (takes):
          parameter 1: "@EnlistedService"
          parameter 2:
            (takes):
              parameter 1:
                (item): "@ProxyBatch | @ProxyQuery"
            (result): generic
        (result): generic
    drizzleDriver:
      (value):
        (takes):
          parameter 1: "@OrmBranch"
        (result):
          (item):
            - "@ProxyQuery"
            - (takes): {}
              (result):
                (Promise): never
    enlist:
      (value):
        (takes):
          parameter 1: object
          parameter 2?: "@EnlistOptions"
        (result): "@Service"
    enlistSqlite:
      (value):
        (takes):
          parameter 1: "@SqliteOptions"
        (result): "@SqliteService"
    hasGraphqlErrors:
      (value):
        (takes):
          parameter 1: "@JoinedResponse"
        (result): boolean
    joinDrizzle:
      (value):
        (takes):
          parameter 1:
            transaction:
              (takes):
                parameter 1:
                  (takes):
                    parameter 1: generic
                  (result):
                    (Promise): unknown
                parameter 2?: {}
              (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
        (result):
          (Promise): generic
    joinKnex:
      (value):
        (takes):
          parameter 1:
            transaction:
              (takes):
                parameter 1:
                  (takes):
                    parameter 1: generic
                  (result):
                    (Promise): unknown
                parameter 2?: {}
              (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
        (result):
          (Promise): generic
    joinKysely:
      (value):
        (takes):
          parameter 1:
            transaction:
              (takes): {}
              (result):
                execute:
                  (takes):
                    parameter 1:
                      (takes):
                        parameter 1: generic
                      (result):
                        (Promise): unknown
                  (result): PromiseLike
                setIsolationLevel:
                  (takes):
                    parameter 1: generic
                  (result):
                    execute:
                      (takes):
                        parameter 1:
                          (takes):
                            parameter 1: generic
                          (result):
                            (Promise): unknown
                      (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
            isolationLevel?: {}
        (result):
          (Promise): generic
    joinPg:
      (value):
        (takes):
          parameter 1:
            connect:
              - (takes): {}
                (result):
                  (Promise): generic
              - (takes):
                  parameter 1: never
                (result): unknown
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
            isolationLevel?: "'read committed' | 'repeatable read' | 'serializable'"
        (result):
          (Promise): generic
    joinPrisma:
      (value):
        (takes):
          parameter 1:
            $transaction:
              (takes):
                parameter 1:
                  (takes):
                    parameter 1: generic
                  (result):
                    (Promise): unknown
                parameter 2?: {}
              (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
        (result):
          (Promise): generic
    joinSequelize:
      (value):
        (takes):
          parameter 1:
            transaction:
              - (takes):
                  parameter 1: generic
                  parameter 2:
                    (takes):
                      parameter 1: generic
                    (result):
                      (Promise): unknown
                (result): PromiseLike
              - (takes):
                  parameter 1:
                    (takes):
                      parameter 1: generic
                    (result):
                      (Promise): unknown
                (result): PromiseLike
              - (takes): {}
                (result): PromiseLike
            query:
              (takes):
                parameter 1: string
                parameter 2: object
              (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
        (result):
          (Promise): generic
    joinTypeOrm:
      (value):
        (takes):
          parameter 1:
            transaction:
              - (takes):
                  parameter 1:
                    (takes):
                      parameter 1: generic
                    (result):
                      (Promise): unknown
                (result): PromiseLike
              - (takes):
                  parameter 1: generic
                  parameter 2:
                    (takes):
                      parameter 1: generic
                    (result):
                      (Promise): unknown
                (result): PromiseLike
          parameter 2: "@TicketHeader"
          parameter 3:
            (takes):
              parameter 1: generic
            (result): PromiseLike | generic
          parameter 4?:
            required?: boolean
            independentCalls?: boolean
            isolationLevel?: {}
        (result):
          (Promise): generic
    kyselyDialect:
      (value):
        (takes):
          parameter 1: "@EnlistedService | @OrmBranch"
          parameter 2:
            SqliteAdapter:
              (new):
                (takes): {}
                (result): generic
            SqliteQueryCompiler:
              (new):
                (takes): {}
                (result): generic
            SqliteIntrospector:
              (new):
                (takes):
                  parameter 1: generic
                (result): generic
        (result):
          createDriver:
            (takes): {}
            (result): "@KyselyDriver"
          createAdapter:
            (takes): {}
            (result): generic
          createQueryCompiler:
            (takes): {}
            (result): generic
          createIntrospector:
            (takes):
              parameter 1: generic
            (result): generic
    prismaAdapter:
      (value):
        (takes):
          parameter 1: "@EnlistedService"
          parameter 2?:
            timestampFormat?: "@TimestampFormat"
        (result):
          provider: "'sqlite'"
          adapterName: "'nemcon'"
          connect:
            (takes): {}
            (result):
              (Promise): "@Adapter"
    prismaExtension:
      (value):
        name: string
        query:
          $allOperations:
            (takes):
              parameter 1: "@PrismaOperation"
            (result):
              (Promise): unknown
  nemcon/participant:
    ArgumentTypes:
      (type): "@ArgumentTypes"
    ArgumentsOf:
      (type): "@ArgumentsOf"
    BranchStatus:
      (type): "@BranchStatus"
    Examination:
      (type): "@Examination"
    OperationBranch:
      (type): "@OperationBranch"
    OperationFunction:
      (type): "@OperationFunction"
    Participant:
      (type): "@OfferedParticipant"
    Restored:
      (type): "@Restored"
    RunningParticipant:
      (type): "@RunningParticipant"
    ServeParticipant:
      (type): "@ServeParticipantOptions"
    ServeParticipantOptions:
      (type): "@ServeParticipantOptions"
    SqliteResource:
      (type): "@SqliteResource"
    SqliteResourceOptions:
      (type): "@SqliteResourceOptions"
    decisionIn:
      (value):
        (takes):
          parameter 1: "@ToldStatus | null"
          parameter 2: string
          parameter 3: string
          parameter 4?:
            (item): string
        (result): "'abort' | 'commit' | null"
    defineOperation:
      (value):
        (takes):
          parameter 1:
            arguments?: generic
            run:
              (takes):
                parameter 1: "@OperationBranch"
                parameter 2:
                  (any key): generic
              (result):
                - "@Result | unknown"
                - (any key): "@PlainParameter"
                - (item):
                    (any key): "@PlainParameter"
        (result):
          arguments?: generic
          run:
            (takes):
              parameter 1: "@OperationBranch"
              parameter 2:
                (any key): generic
            (result):
              - "@Result | unknown"
              - (any key): "@PlainParameter"
              - (item):
                  (any key): "@PlainParameter"
    examineDatabase:
      (value):
        (takes):
          parameter 1: "@ExaminedConfig"
        (result):
          (Promise): "@Examination"
    examineOperations:
      (value):
        (takes):
          parameter 1: "@ExaminedConfig"
        (result): unknown
    hasExternalDatabase:
      (value):
        (takes):
          parameter 1:
            file: string
        (result): boolean
    openSqliteResource:
      (value):
        (takes):
          parameter 1: "@SqliteResourceOptions"
        (result): "@SqliteResource"
    prepareParticipant:
      (value):
        (takes):
          parameter 1:
            probes?: string
            links?:
              pingMs?: number
              pingTimeoutMs?: number
            tls?:
              certificate?: string
              key?: string
              authority?: string
            plaintext?: "'allowed' | 'refused'"
            callers?: string
            wal?:
              extendBytes?: number
            log?:
              level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
            trace?: string
            cluster?: string
            node: string
            host?: string
            listen?: string
            address?: string
            zone?: string
            database: string
            directory?: string
            journal?: string
            connections?: number
            isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable'"
            coordinators:
              (item): string
            operations?: string
            sql?: "'allowed' | 'refused'"
            outsideWrites?: "'detected' | 'refused'"
            recursiveTriggers?: "'off' | 'on' | 'unset'"
            foreignKeys?: "'off' | 'on' | 'unset'"
            parts?: "'allowed' | 'refused'"
            outbox?: string
            times?:
              decisionMs?: number
              voteMs?: number
              retryCapMs?: number
              idleMs?: number
              lockWaitMs?: number
              statementMs?: number
              convoyMs?: number
              leaseMs?: number
              stopMs?: number
            limits?:
              rows?: number
              resultBytes?: number
              peers?: number
            messages?:
              maxBytes?: number
            keys?:
              keepMs?: number
              maxBytes?: number
            names?:
              maxBytes?: number
            faults?: "@Faults"
          parameter 2?: "@ServeParticipantOptions"
        (result):
          role: "'acceptor' | 'coordinator' | 'participant'"
          config: "@AcceptorConfig | @CoordinatorConfig | @ParticipantConfig"
          log: "@Log"
          onFatal:
            (takes):
              parameter 1: "@NemconError"
            (result): never
    removeGuards:
      (value):
        (takes):
          parameter 1: string
          parameter 2: number
        (result): number
    restoreParticipant:
      (value):
        (takes):
          parameter 1: "@JournalCopy"
          parameter 2:
            cluster: string
            node: string
            reason: string
            before: "@Predecessors"
          parameter 3:
            (Set): string
          parameter 4:
            (takes):
              parameter 1: "@Restored"
            (result): string
          parameter 5?:
            (Set): string
          parameter 6?: "@WaitingChoice"
        (result): "@Restored"
    serveParticipant:
      (value):
        (takes):
          parameter 1:
            probes?: string
            links?:
              pingMs?: number
              pingTimeoutMs?: number
            tls?:
              certificate?: string
              key?: string
              authority?: string
            plaintext?: "'allowed' | 'refused'"
            callers?: string
            wal?:
              extendBytes?: number
            log?:
              level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
            trace?: string
            cluster?: string
            node: string
            host?: string
            listen?: string
            address?: string
            zone?: string
            database: string
            directory?: string
            journal?: string
            connections?: number
            isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable'"
            coordinators:
              (item): string
            operations?: string
            sql?: "'allowed' | 'refused'"
            outsideWrites?: "'detected' | 'refused'"
            recursiveTriggers?: "'off' | 'on' | 'unset'"
            foreignKeys?: "'off' | 'on' | 'unset'"
            parts?: "'allowed' | 'refused'"
            outbox?: string
            times?:
              decisionMs?: number
              voteMs?: number
              retryCapMs?: number
              idleMs?: number
              lockWaitMs?: number
              statementMs?: number
              convoyMs?: number
              leaseMs?: number
              stopMs?: number
            limits?:
              rows?: number
              resultBytes?: number
              peers?: number
            messages?:
              maxBytes?: number
            keys?:
              keepMs?: number
              maxBytes?: number
            names?:
              maxBytes?: number
            faults?: "@Faults"
          parameter 2?: "@ServeParticipantOptions"
        (result):
          (Promise): "@RunningParticipant"
  nemcon/testing:
    Delivery:
      (type): "@Delivery"
    Fate:
      (type): "@Delivery"
    KillOptions:
      (type): "@KillOptions"
    KilledAt:
      (type): "@KilledAt"
    SentMessage:
      (type): "@SentMessage"
    SimulatedBranch:
      (type): "@Branch"
    SimulatedClient:
      (type): "@Client"
    SimulatedCluster:
      (type): "@SimulatedCluster"
    SimulatedClusterOptions:
      (type): "@SimulatedClusterOptions"
    SimulatedSubmit:
      (type): "@SubmitOptions"
    SimulatedTransaction:
      (type): "@Transaction"
    TestCluster:
      (type): "@TestCluster"
    TestClusterOptions:
      (type): "@TestClusterOptions"
    atEveryCrash:
      (value):
        (takes):
          parameter 1:
            (takes):
              parameter 1:
                (takes):
                  parameter 1: "@SimulatedClusterOptions"
                (result):
                  (Promise): "@SimulatedCluster"
            (result):
              (Promise): unknown
        (result):
          (Promise): unknown
    simulatedCluster:
      (value):
        (takes):
          parameter 1: "@SimulatedClusterOptions"
        (result):
          (Promise): "@SimulatedCluster"
    testCluster:
      (value):
        (takes):
          parameter 1: "@TestClusterOptions"
        (result):
          (Promise): "@TestCluster"
  nemcon/coordinator:
    Coordinator:
      (type): "@OfferedCoordinator"
    RunningCoordinator:
      (type): "@RunningCoordinator"
    ServeCoordinator:
      (type): "@ServeOptions"
    SubmitCall:
      (type): "@SubmitCall"
    SubmitRequest:
      (type): "@SubmitCall"
    TransactionStatus:
      (type): "@EmbeddedStatus"
    prepareCoordinator:
      (value):
        (takes):
          parameter 1:
            probes?: string
            links?:
              pingMs?: number
              pingTimeoutMs?: number
            tls?:
              certificate?: string
              key?: string
              authority?: string
            plaintext?: "'allowed' | 'refused'"
            callers?: string
            wal?:
              extendBytes?: number
            log?:
              level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
            trace?: string
            cluster?: string
            node: string
            host?: string
            listen?: string
            address?: string
            zone?: string
            directory: string
            journal?: string
            acceptors?:
              (item): string
            protocol?:
              unsafe?: "'allowed' | 'refused'"
              default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast'"
            convoyAfter?: number
            times?:
              voteMs?: number
              acknowledgementMs?: number
              retryCapMs?: number
              idleMs?: number
              leaseMs?: number
              stopMs?: number
            outcomes?:
              keepMs?: number
              maxBytes?: number
            limits?:
              queue?: number
              participants?: number
              operations?: number
              peers?: number
            faults?: "@Faults"
          parameter 2?: "@ServeOptions"
        (result):
          role: "'acceptor' | 'coordinator' | 'participant'"
          config: "@AcceptorConfig | @CoordinatorConfig | @ParticipantConfig"
          log: "@Log"
          onFatal:
            (takes):
              parameter 1: "@NemconError"
            (result): never
    serveCoordinator:
      (value):
        (takes):
          parameter 1:
            probes?: string
            links?:
              pingMs?: number
              pingTimeoutMs?: number
            tls?:
              certificate?: string
              key?: string
              authority?: string
            plaintext?: "'allowed' | 'refused'"
            callers?: string
            wal?:
              extendBytes?: number
            log?:
              level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
            trace?: string
            cluster?: string
            node: string
            host?: string
            listen?: string
            address?: string
            zone?: string
            directory: string
            journal?: string
            acceptors?:
              (item): string
            protocol?:
              unsafe?: "'allowed' | 'refused'"
              default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast'"
            convoyAfter?: number
            times?:
              voteMs?: number
              acknowledgementMs?: number
              retryCapMs?: number
              idleMs?: number
              leaseMs?: number
              stopMs?: number
            outcomes?:
              keepMs?: number
              maxBytes?: number
            limits?:
              queue?: number
              participants?: number
              operations?: number
              peers?: number
            faults?: "@Faults"
          parameter 2?: "@ServeOptions"
        (result):
          (Promise): "@RunningCoordinator"
  nemcon/proto/nemcon/v1/application.proto: file
  nemcon/proto/nemcon/v1/console.proto: file
  nemcon/proto/nemcon/v1/coordinator.proto: file
  nemcon/proto/nemcon/v1/messages.proto: file
  nemcon/proto/nemcon/v1/operator.proto: file
  nemcon/proto/nemcon/v1/outcome.proto: file
  nemcon/proto/nemcon/v1/participant.proto: file
  nemcon/proto/nemcon/v1/peer.proto: file
  nemcon/proto/nemcon/v1/values.proto: file
  nemcon/package.json: file
definitions:
  AbortReason: "'BRANCH_LOST' | 'CANCELLED' | 'CANNOT_PREPARE' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'CURSOR_MOVED' | 'DISK_FULL' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'KEY_EXPIRED' | 'KEY_IN_PROGRESS' | 'KEY_REUSED' | 'KEY_USED' | 'LIMIT_EXCEEDED' | 'LOCK_HELD' | 'LOCK_LOST' | 'NOT_JOINED' | 'OPERATION_FORBIDDEN' | 'OPERATION_REFUSED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'STORE_FULL' | 'TIMEOUT' | 'VOTED_NO'"
  Aborted:
    isOverloaded?: "true"
    isUnavailable?: "true"
    kind: "'aborted'"
    transaction: string
    reason: "@AbortReason"
    detail: string
    participant: null | string
    retryable: boolean
    sqlState?: string
    errorNumber?: number
    constraint?: string
  AcceptorAddress:
    node: string
    address: string
  AcceptorConfig:
    probes: string
    links:
      pingMs: number
      pingTimeoutMs: number
    tls:
      certificate: string
      key: string
      authority: string
    plaintext: "'allowed' | 'refused'"
    callers: string
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    cluster: string
    node: string
    host: string
    listen: string
    directory: string
    times:
      flushMs: number
      stopMs: number
    limits:
      peers: number
    faults: "@Faults"
  AcceptorGroup:
    version: number
    acceptors:
      (item): string
  Adapter:
    startTransaction:
      (takes): {}
      (result):
        (Promise): "@AdapterTransaction"
    executeScript:
      (takes): {}
      (result):
        (Promise): unknown
    dispose:
      (takes): {}
      (result):
        (Promise): unknown
    provider: "'sqlite'"
    adapterName: "'nemcon'"
    queryRaw:
      (takes):
        parameter 1: "@PrismaQuery"
      (result):
        (Promise): "@PrismaRows"
    executeRaw:
      (takes):
        parameter 1: "@PrismaQuery"
      (result):
        (Promise): number
  AdapterTransaction:
    options:
      usePhantomQuery: boolean
    commit:
      (takes): {}
      (result):
        (Promise): unknown
    rollback:
      (takes): {}
      (result):
        (Promise): unknown
    createSavepoint:
      (takes):
        parameter 1: string
      (result):
        (Promise): unknown
    rollbackToSavepoint:
      (takes):
        parameter 1: string
      (result):
        (Promise): unknown
    releaseSavepoint:
      (takes):
        parameter 1: string
      (result):
        (Promise): unknown
    provider: "'sqlite'"
    adapterName: "'nemcon'"
    queryRaw:
      (takes):
        parameter 1: "@PrismaQuery"
      (result):
        (Promise): "@PrismaRows"
    executeRaw:
      (takes):
        parameter 1: "@PrismaQuery"
      (result):
        (Promise): number
  AfterDecision:
    (takes):
      parameter 1: "@WorkOutcome"
    (result): unknown
  AlreadyCommitted:
    name: "'AlreadyCommitted'"
    outcome: "@Committed"
  Answer:
    - outcome: "'committed'"
      results:
        (Map): Uint8Array
      heuristic: boolean
      detail?: string
    - outcome: "'aborted'"
      reason: "@AbortReason"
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
  AnswerWhen: "'applied' | 'decided'"
  ArgumentTypes:
    (any key): "'blob' | 'integer' | 'number' | 'text'"
  Arguments:
    (any key): "@Parameter"
  ArgumentsOf:
    (any key): generic
  AtomicOptions:
    timeoutMs?: number
    signal?: AbortSignal
    protocol?: string
    tickets?:
      (item): string
    shared?:
      (item): string
    attempts?: number
    retryConflicts?: boolean = true
  AtomicRequestsOptions:
    when:
      (takes):
        parameter 1: unknown
      (result): boolean
    shared?:
      (item): string
    timeoutMs?: number
  Ballot:
    counter: number
    node: string
    incarnation: number
  BallotValue: "'aborted' | 'prepared'"
  BeginOptions:
    key?: string
    keyAt?: string
    protocol?: string
    initiator?: string
    tickets?:
      (item): string
    shared?:
      (item): string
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
          forUpdate?: boolean
          last?: boolean = false
          native?: "'execute' | 'prepare' | 'query'"
      (result):
        (Promise): "@Result"
    call:
      (takes):
        parameter 1: string
        parameter 2?: "@Arguments"
        parameter 3?:
          timeoutMs?: number
          signal?: AbortSignal
          last?: boolean = false
      (result):
        (Promise): "@Result"
    send:
      (takes):
        parameter 1: string
        parameter 2: unknown
        parameter 3?:
          timeoutMs?: number
          signal?: AbortSignal
          key?: string
          delayMs?: number = 0
          last?: boolean = false
      (result):
        (Promise): unknown
    fence:
      (takes):
        parameter 1: "@Fence"
        parameter 2?: "@CallOptions"
      (result):
        (Promise): unknown
    invite:
      (takes):
        parameter 1:
          (takes):
            parameter 1: string
          (result): PromiseLike | generic
        parameter 2?: "@CallOptions"
      (result):
        (Promise): generic
    fetch:
      (takes):
        parameter 1: URL | string
        parameter 2?: RequestInit
        parameter 3?: "@CallOptions"
      (result):
        (Promise): Response
    run:
      (takes):
        parameter 1: "@Operation"
        parameter 2?:
          timeoutMs?: number
          signal?: AbortSignal
          last?: boolean = false
      (result):
        (Promise): "@Result"
  BranchStatus:
    transaction: string
    protocol: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
    state: "@PublicState"
    coordinator: string
    participants:
      (item): string
    sinceMs: number
    waitsFor:
      (item): string
  BranchToken:
    incarnation: number
    number: number
  BudgetOptions:
    ratio: number
    reserve: number
  CallOptions:
    timeoutMs?: number
    signal?: AbortSignal
  Client:
    submit:
      (takes):
        parameter 1: "@SubmitOptions"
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
            detail?: string
            returned?: string
            value: generic
    join:
      (takes):
        parameter 1: null | string | undefined
        parameter 2:
          (takes):
            parameter 1: "@JoinedTransaction"
          (result):
            (Promise): generic
        parameter 3?: "@CallOptions"
      (result):
        (Promise): generic
    lock:
      (takes):
        parameter 1: string
        parameter 2: "@LockOptions"
        parameter 3:
          (takes):
            parameter 1: "@HeldLock"
          (result):
            (Promise): generic
      (result):
        (Promise): generic
    query:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3?: "@Parameters"
        parameter 4?:
          timeoutMs?: number
          signal?: AbortSignal
          native?: "'execute' | 'prepare' | 'query'"
      (result):
        (Promise): "@Result"
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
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
  ColumnType: 0 | 1 | 10 | 11 | 128 | 13 | 2 | 3 | 4 | 5 | 7 | 8 | 9
  CommitOptions:
    value?: unknown
    timeoutMs?: number
    signal?: AbortSignal
  Committed:
    kind: "'committed'"
    transaction: string
    results:
      (any key):
        (item): "@Result"
    heuristic: boolean
    detail?: string
    returned?: string
  ConflictMessage:
    - "@LockReport"
    - kind: "'conflict'"
      detail: string
  ConflictReports:
    reaches:
      (takes):
        parameter 1: string
      (result): boolean
    send:
      (takes):
        parameter 1: string
        parameter 2: "@ConflictMessage"
      (result): unknown
  ConnectOptions:
    defaultTimeoutMs?: number = 10000
    tls?:
      authority: string
      certificate?: string
      key?: string
    token?: string
    protocol?: string
    retryBudget?: "@BudgetOptions"
    inFlight?: number = 1024
    bigint?: boolean
    values?: "'native' | 'portable'"
  ConsumeOptions:
    at: string
    as: string
    lanes?: number
    atOnce?: number = 4
    most?: number = 100
    attempts?: number = 10
    protocol?: string
    timeoutMs?: number = 30000
    signal?: AbortSignal
    onFailure?:
      (takes):
        parameter 1: "@HandlingFailure"
      (result): unknown
    onNotice?:
      (takes):
        parameter 1: "@ConsumerNotice"
      (result): unknown
  ConsumerLane:
    topic: string
    consumer: string
    lane: number
    lanes: number
  ConsumerNotice:
    kind: "'goes on' | 'parked' | 'waits'"
    text: string
  CoordinatorConfig:
    probes: string
    links:
      pingMs: number
      pingTimeoutMs: number
    tls:
      certificate: string
      key: string
      authority: string
    plaintext: "'allowed' | 'refused'"
    callers: string
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    cluster: string
    node: string
    host: string
    listen: string
    address: string
    zone: string
    directory: string
    journal: string
    acceptors:
      (item): string
    protocol:
      unsafe: "'allowed' | 'refused'"
      default: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast'"
    convoyAfter: number
    times:
      voteMs: number
      acknowledgementMs: number
      retryCapMs: number
      idleMs: number
      leaseMs: number
      stopMs: number
    outcomes:
      keepMs: number
      maxBytes: number
    limits:
      queue: number
      participants: number
      operations: number
      peers: number
    faults: "@Faults"
  Decimal:
    digits: string
  Decision: "'abort' | 'commit'"
  DefinedCall:
    call: string
    arguments?: "@Arguments"
  Delivery:
    - "'arrives' | 'is lost'"
    - lateMs: number
  Election:
    round: number
    node: string
  EmbedOptions:
    directory: string
    participants:
      (any key): "@EmbeddedParticipant | string"
    coordinator?:
      probes?: string
      links?:
        pingMs?: number
        pingTimeoutMs?: number
      tls?:
        certificate?: string
        key?: string
        authority?: string
      plaintext?: "'allowed' | 'refused'"
      callers?: string
      wal?:
        extendBytes?: number
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
      trace?: string
      cluster?: string
      node?: string
      host?: string
      listen?: string
      address?: string
      zone?: string
      directory?: string
      journal?: string
      acceptors?:
        (item): string
      protocol?:
        unsafe?: "'allowed' | 'refused'"
        default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast'"
      convoyAfter?: number
      times?:
        voteMs?: number
        acknowledgementMs?: number
        retryCapMs?: number
        idleMs?: number
        leaseMs?: number
        stopMs?: number
      outcomes?:
        keepMs?: number
        maxBytes?: number
      limits?:
        queue?: number
        participants?: number
        operations?: number
        peers?: number
    client?:
      bigint?: boolean
      values?: "'native' | 'portable'"
      defaultTimeoutMs?: number = 10000
      protocol?: string
      retryBudget?: "@BudgetOptions"
      inFlight?: number = 1024
    log?: "@Log"
    onFatal?:
      (takes):
        parameter 1: "@NemconError"
      (result): never
  EmbeddedClient:
    submit:
      (takes):
        parameter 1: "@SubmitOptions"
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
            detail?: string
            returned?: string
            value: generic
    join:
      (takes):
        parameter 1: null | string | undefined
        parameter 2:
          (takes):
            parameter 1: "@JoinedTransaction"
          (result):
            (Promise): generic
        parameter 3?: "@CallOptions"
      (result):
        (Promise): generic
    lock:
      (takes):
        parameter 1: string
        parameter 2: "@LockOptions"
        parameter 3:
          (takes):
            parameter 1: "@HeldLock"
          (result):
            (Promise): generic
      (result):
        (Promise): generic
    query:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3?: "@Parameters"
        parameter 4?:
          timeoutMs?: number
          signal?: AbortSignal
          native?: "'execute' | 'prepare' | 'query'"
      (result):
        (Promise): "@Result"
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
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
    address: string
    close:
      (takes): {}
      (result):
        (Promise): unknown
  EmbeddedParticipant:
    probes?: string
    links?:
      pingMs?: number
      pingTimeoutMs?: number
    tls?:
      certificate?: string
      key?: string
      authority?: string
    plaintext?: "'allowed' | 'refused'"
    callers?: string
    wal?:
      extendBytes?: number
    log?:
      level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace?: string
    cluster?: string
    host?: string
    listen?: string
    address?: string
    zone?: string
    database: string
    directory?: string
    journal?: string
    connections?: number
    isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable'"
    sql?: "'allowed' | 'refused'"
    outsideWrites?: "'detected' | 'refused'"
    recursiveTriggers?: "'off' | 'on' | 'unset'"
    foreignKeys?: "'off' | 'on' | 'unset'"
    parts?: "'allowed' | 'refused'"
    outbox?: string
    times?:
      decisionMs?: number
      voteMs?: number
      retryCapMs?: number
      idleMs?: number
      lockWaitMs?: number
      statementMs?: number
      convoyMs?: number
      leaseMs?: number
      stopMs?: number
    limits?:
      rows?: number
      resultBytes?: number
      peers?: number
    messages?:
      maxBytes?: number
    keys?:
      keepMs?: number
      maxBytes?: number
    names?:
      maxBytes?: number
    operations?:
      - string
      - (any key):
          arguments?: "@ArgumentTypes"
          run:
            (takes):
              parameter 1: "@OperationBranch"
              parameter 2:
                (any key): Uint8Array | bigint | number | string
            (result):
              - "@Result | unknown"
              - (any key): "@PlainParameter"
              - (item):
                  (any key): "@PlainParameter"
  EmbeddedStatus:
    startedAtMs?: number
    endedAtMs?: number
    transaction: string
    protocol: string
    state: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
    reason: "'' | 'BRANCH_LOST' | 'CANCELLED' | 'CANNOT_PREPARE' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'CURSOR_MOVED' | 'DISK_FULL' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'KEY_EXPIRED' | 'KEY_IN_PROGRESS' | 'KEY_REUSED' | 'KEY_USED' | 'LIMIT_EXCEEDED' | 'LOCK_HELD' | 'LOCK_LOST' | 'NOT_JOINED' | 'OPERATION_FORBIDDEN' | 'OPERATION_REFUSED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'STORE_FULL' | 'TIMEOUT' | 'VOTED_NO'"
    detail: string
    participants:
      (item): string
    startedAt: Date | null
    endedAt: Date | null
    settled: boolean
    key?: string
    caller?: string
  EnlistOptions:
    client?: "@Client"
    participant?: string
    services?:
      (any key): string
    grpc?:
      Channel: object
    route?: "'branch' | 'own'"
    isolation?: "'read committed' | 'read uncommitted' | 'repeatable read' | 'serializable'"
    guard?: boolean
    rollbackIf?:
      (takes):
        parameter 1: "@JoinedResponse"
      (result): boolean
    idempotency?: "@IdempotencyOptions"
    atomicRequests?: "@AtomicRequestsOptions"
    required?: boolean
    strict?: boolean
    independentCalls?: boolean
    connections?: number
    waitMs?: number
  EnlistedService:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
  ErrorOptions:
    retryAfterMs?: number
    cause?: unknown
    details?:
      (any key): string
  Examination:
    unreachable: null | string
    findings:
      (item): "@Finding"
    cannotPrepare: null | string
  ExaminedConfig:
    links:
      pingMs: number
      pingTimeoutMs: number
    tls:
      certificate: string
      key: string
      authority: string
    plaintext: "'allowed' | 'refused'"
    callers: string
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    cluster: string
    node: string
    host: string
    listen: string
    database: string
    directory: string
    connections: number
    isolation: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable'"
    coordinators:
      (item): string
    operations: string
    sql: "'allowed' | 'refused'"
    outsideWrites: "'detected' | 'refused'"
    recursiveTriggers?: "'off' | 'on' | 'unset'"
    foreignKeys?: "'off' | 'on' | 'unset'"
    parts?: "'allowed' | 'refused'"
    outbox?: string
    limits:
      rows: number
      resultBytes: number
      peers: number
    messages:
      maxBytes: number
    keys:
      keepMs?: number
      maxBytes: number
    faults: "@Faults"
    times:
      decisionMs: number
      voteMs: number
      retryCapMs: number
      idleMs: number
      lockWaitMs: number
      statementMs: number
      convoyMs: number
      stopMs: number
  ExecutedWork:
    - kind: "'done'"
      result: Uint8Array
    - kind: "'ended'"
      result: Uint8Array
      answer: "@Answer"
    - kind: "'aborted'"
      reason: "@AbortReason"
      detail: string
  ExitCode: 0 | 1 | 2 | 64 | 70 | 74 | 75 | 78
  Expectation:
    rows: number
  Faults:
    killBeforeWrite?: number
    killAfterWrite?: number
    noSync?: "true"
    slowWrites?: string
    traceWhile?: string
    devPage?: string
    linksThrough?: string
  Fence:
    lock: string
    token: number
    at?: string
  Finding:
    name: "'address' | 'durability' | 'pooler' | 'prepared transactions' | 'rights' | 'settings' | 'tickets' | 'version'"
    verdict: "'failed' | 'ok' | 'warning'"
    detail: string
  ForcedBranch:
    transaction: string
    did: "@Decision"
    told: "'abort' | 'commit' | null"
    entries:
      (item): "@RecordEntry"
  Forgotten:
    kind: "'forgotten'"
    transaction: string
  FullService:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
  GrpcInterceptor:
    (takes):
      parameter 1: "@GrpcMethod"
      parameter 2: object
    (result): unknown
  GrpcMethod:
    path: string
    requestStream: boolean
    responseStream: boolean
  GrpcService:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    metrics:
      (takes): {}
      (result): string
    atomic:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
        parameter 2?: "@AtomicOptions"
      (result):
        (Promise): generic
    send:
      (takes):
        parameter 1: string
        parameter 2: unknown
        parameter 3?: "@ServiceSendOptions"
      (result):
        (Promise): unknown
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ServiceConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
    afterCommit:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    onAbort:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    grpcInterceptor: "@GrpcInterceptor"
  HandlerBatch:
    lane: number
    lanes: number
    delivered:
      (takes):
        parameter 1:
          position: number
      (result): unknown
  HandlingFailure:
    topic: string
    consumer: string
    from: number
    through: number
    reason: string
  HeldLock:
    lock: string
    at: string
    token: number
    signal: AbortSignal
  IdempotencyOptions:
    user:
      (takes):
        parameter 1: unknown
      (result): PromiseLike | false | null | string | undefined
    maxBodyBytes?: number
    shared?:
      (item): string
    timeoutMs?: number
  Inheritance:
    journals:
      (item): string
    reached:
      journal: string
      generation: number
    branches:
      (item): "@InheritedBranch"
    expected?:
      journal: string
      sequence: number
      transactions:
        (item): string
  InheritedBranch:
    transaction: string
    did: "@Decision"
    isDecided: boolean
    redo: string
  JoinedResponse:
    status: number
    body: string
  JoinedTransaction:
    id: string
    participant: string
    on:
      (takes):
        parameter 1: string
      (result): "@Branch"
  JournalCopy:
    file: string
    damage: string
    prepared:
      (item): "@PreparedBranch"
    forced:
      (item): "@ForcedBranch"
    coordinators:
      (item): string
    participants:
      (item): string
    acceptors:
      (item): string
    lastId: string
    has:
      (takes):
        parameter 1: string
      (result): boolean
    openFrom:
      (takes):
        parameter 1: string
      (result): string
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
  KillOptions:
    skip?: number = 0
    downMs?: number
  KilledAt: "'after write' | 'before write' | 'now'"
  KyselyConnection:
    executeQuery:
      (takes):
        parameter 1: "@KyselyQuery"
      (result):
        (Promise):
          rows:
            (item): generic
          numAffectedRows?: bigint
          insertId?: bigint
    streamQuery:
      (takes): {}
      (result): never
  KyselyDriver:
    init:
      (takes): {}
      (result):
        (Promise): unknown
    acquireConnection:
      (takes): {}
      (result):
        (Promise): "@KyselyConnection"
    beginTransaction:
      (takes):
        parameter 1?: object
      (result):
        (Promise): unknown
    commitTransaction:
      (takes):
        parameter 1?: object
      (result):
        (Promise): unknown
    rollbackTransaction:
      (takes):
        parameter 1?: object
      (result):
        (Promise): unknown
    releaseConnection:
      (takes):
        parameter 1?: object
      (result):
        (Promise): unknown
    savepoint?:
      (takes):
        parameter 1: object
        parameter 2: string
      (result):
        (Promise): unknown
    rollbackToSavepoint?:
      (takes):
        parameter 1: object
        parameter 2: string
      (result):
        (Promise): unknown
    releaseSavepoint?:
      (takes):
        parameter 1: object
        parameter 2: string
      (result):
        (Promise): unknown
    destroy:
      (takes): {}
      (result):
        (Promise): unknown
  KyselyQuery:
    sql: string
    parameters:
      (item): unknown
    query:
      kind: string
      returning?: unknown
  Lease:
    lock: string
    holder: string
    token: number
    leftMs: number
  LockOptions:
    at: string
    timeoutMs?: number
    signal?: AbortSignal
    keepMs?: number = 10000
    holder?: string
  LockReport:
    kind: "'lock-report'"
    waitsFor:
      (item): string
    waitsForSubmit: boolean
    blocks: null | string
  Log: {}
  LogRecord:
    - kind: "'collecting'"
      participants:
        (item): string
    - kind: "'abort'"
      participants:
        (item): string
      reason: "@AbortReason"
      detail: string
    - kind: "'commit'"
      participants:
        (item): string
    - kind: "'one-phase'"
      participant: string
    - kind: "'last-resource'"
      participant: string
      participants:
        (item): string
    - kind: "'prepare'"
      coordinator: string
      participants:
        (item): string
      token: "@BranchToken | null"
      redo: Uint8Array
      result: Uint8Array
    - kind: "'damaged'"
      decision: "'commit'"
      detail: string
    - kind: "'heuristic'"
      did: "@Decision"
      reason: string
    - kind: "'told'"
      decision: "@Decision"
    - kind: "'prepared-after-restart'"
    - kind: "'paxos-prepare'"
      membership: "@Membership"
      token: "@BranchToken | null"
      redo: Uint8Array | null
      result: Uint8Array
    - kind: "'precommit'"
      election: "@Election"
      participants:
        (item): string
    - kind: "'preabort'"
      election: "@Election"
      participants:
        (item): string
    - kind: "'elected'"
      election: "@Election"
    - kind: "'decided'"
      decision: "@Decision"
      participants:
        (item): string
      reason: "'BRANCH_LOST' | 'CANCELLED' | 'CANNOT_PREPARE' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'CURSOR_MOVED' | 'DISK_FULL' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'KEY_EXPIRED' | 'KEY_IN_PROGRESS' | 'KEY_REUSED' | 'KEY_USED' | 'LIMIT_EXCEEDED' | 'LOCK_HELD' | 'LOCK_LOST' | 'NOT_JOINED' | 'OPERATION_FORBIDDEN' | 'OPERATION_REFUSED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'STORE_FULL' | 'TIMEOUT' | 'VOTED_NO' | null"
      detail: string
    - kind: "'promise'"
      ballot: "@Ballot"
    - kind: "'in-convoy'"
      convoy: string
    - kind: "'accept'"
      ballot: "@Ballot"
      membership: "@Membership | null"
      proposals:
        (item): "@Proposal"
  Membership:
    coordinator: string
    participants:
      (item): string
    group: "@AcceptorGroup"
  MessageHandler:
    (takes):
      parameter 1:
        (item):
          position: number
          key: string
          body: generic
          json: string
          transaction: string
          committedAt: Date
          wasParked: boolean
      parameter 2: "@Transaction"
      parameter 3: AbortSignal
      parameter 4: "@HandlerBatch"
    (result):
      (Promise): unknown
  MessageOptions:
    key?: string
    delayMs?: number = 0
  MessagingOperation:
    - message:
        topic: string
        key?: string
        delayMs?: number = 0
        body: unknown
    - take:
        after: number
        through: number
        topic: string
        consumer: string
        lane: number
        lanes: number
    - fail:
        after: number
        position: number
        reason: string
        attempts: number
        topic: string
        consumer: string
        lane: number
        lanes: number
    - parked:
        position: number
        state: "'again' | 'done' | 'failed'"
        topic: string
        consumer: string
        reason?: string
    - forget:
        topic: string
        consumer: string
    - lease:
        lock: string
        holder: string
        keepMs: number
        token?: number
    - fence: "@Fence"
  MessagingService:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    metrics:
      (takes): {}
      (result): string
    atomic:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
        parameter 2?: "@AtomicOptions"
      (result):
        (Promise): generic
    send:
      (takes):
        parameter 1: string
        parameter 2: unknown
        parameter 3?: "@ServiceSendOptions"
      (result):
        (Promise): unknown
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ServiceConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
    afterCommit:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    onAbort:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
  MeteredService:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    metrics:
      (takes): {}
      (result): string
  Metric:
    name: string
    type: "'counter' | 'gauge' | 'histogram'"
    help: string
    samples:
      (item): "@Sample"
  Misconfiguration:
    reason: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
    message: string
  NemconError:
    name: "'NemconError'"
    reason: "'ACCEPTOR_UNREACHABLE' | 'ADDRESS_INVALID' | 'ADDRESS_NOT_LOOPBACK' | 'ADDRESS_NOT_UP' | 'CALLER_REFUSED' | 'CERTIFICATE_MISMATCH' | 'CERTIFICATE_REFUSED' | 'CLIENT_CLOSED' | 'CLUSTER_MISMATCH' | 'CONFIG_INVALID' | 'CONFIG_UNREADABLE' | 'CONSUMER_ACTIVE' | 'COORDINATOR_UNREACHABLE' | 'DATABASE_UNUSABLE' | 'DEADLINE_EXCEEDED' | 'DIRECTORY_FOREIGN' | 'DIRECTORY_UNWRITABLE' | 'DISK_FULL' | 'FAULTS_NOT_ALLOWED' | 'IDENTITY_MISMATCH' | 'INTERNAL' | 'INVALID_REQUEST' | 'INVALID_TRANSACTION_ID' | 'JOURNAL_DAMAGED' | 'JOURNAL_FOREIGN' | 'JOURNAL_FORMAT' | 'JOURNAL_LOCKED' | 'JOURNAL_RESTORED' | 'JOURNAL_SHORTENED' | 'JOURNAL_UNAVAILABLE' | 'LAST_WORK_MISSING' | 'LINK_BROKEN' | 'LOCK_HELD' | 'LOCK_LOST' | 'MESSAGE_TOO_LARGE' | 'MIGRATION_BLOCKED' | 'NODE_NAME_TAKEN' | 'NODE_REPLACED' | 'NOT_ACTIVE' | 'NOT_AVAILABLE' | 'NOT_CONFIRMED' | 'NOT_HEURISTIC' | 'NOT_IN_DOUBT' | 'NOT_MINE' | 'OPERATION_FAILED' | 'ORIGIN_REFUSED' | 'OVERLOADED' | 'PARTICIPANT_LINKED' | 'PARTICIPANT_RETIRED' | 'PARTICIPANT_UNREACHABLE' | 'PEER_UNREACHABLE' | 'PORT_TAKEN' | 'PROTOCOL_NOT_AVAILABLE' | 'PROTOCOL_UNSAFE' | 'QUERY_FAILED' | 'QUERY_REFUSED' | 'RECORD_LOST' | 'ROLE_NOT_ACCEPTED' | 'SESSION_REPLACED' | 'SHUTTING_DOWN' | 'TICKET_REFUSED' | 'TOO_MANY_OPERATIONS' | 'TOO_MANY_PARTICIPANTS' | 'TOO_MANY_PEERS' | 'TOO_MANY_ROWS' | 'TRANSACTION_FORGOTTEN' | 'UNKNOWN_CONSUMER' | 'UNKNOWN_PARTICIPANT' | 'UNKNOWN_PROTOCOL' | 'UNKNOWN_TRANSACTION' | 'USAGE' | 'VERSION_MISMATCH' | 'WRITE_FAILED' | 'WRONG_NODE'"
    retryAfterMs: null | number
    details:
      (any key): string
    code: "@Code"
    exitCode: "@ExitCode"
    retryable: boolean
  OfferedCoordinator:
    recent: object
    downNodes: object
    notices: object
    promises: object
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
    linkedParticipants:
      (takes): {}
      (result):
        (item): string
    isDown:
      (takes):
        parameter 1: string
      (result): boolean
    retireParticipant:
      (takes):
        parameter 1: string
        parameter 2: string
      (result): unknown
    metrics:
      (takes): {}
      (result):
        (item): "@Metric"
    refusals:
      (takes): {}
      (result): "@Refusals | null"
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    close:
      (takes): {}
      (result): unknown
    submit:
      (takes):
        parameter 1: "@SubmitCall"
        parameter 2: "@OnOutcome"
      (result): string
    begin:
      (takes):
        parameter 1: string
        parameter 2?: number
        parameter 3?: string
      (result):
        id: string
        protocol: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
        idleMs: number
        began: number
    execute:
      (takes):
        parameter 1: string
        parameter 2: string
        parameter 3: Uint8Array
        parameter 4: number
        parameter 5?: boolean
      (result):
        (Promise): "@ExecutedWork"
    commit:
      (takes):
        parameter 1: string
        parameter 2: number
        parameter 3: "@OnOutcome"
      (result): unknown
    abort:
      (takes):
        parameter 1: string
        parameter 2: "@OnOutcome"
      (result): unknown
    status:
      (takes):
        parameter 1: string
      (result):
        (Promise): "@TimedStatus"
    list:
      (takes):
        parameter 1: string
        parameter 2: number
        parameter 3: string
      (result):
        next: string
        transactions:
          (item): "@TimedStatus"
    missing:
      (takes):
        parameter 1: string
      (result): string
    openNow:
      (takes): {}
      (result):
        (item): "@TimedStatus"
    watch:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@TimedStatus"
          (result): unknown
      (result):
        (takes): {}
        (result): unknown
  OfferedParticipant:
    votes: object | undefined
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    prepared: number
    close:
      (takes): {}
      (result): unknown
    branches:
      (takes): {}
      (result):
        (item): "@BranchStatus"
  OnOutcome:
    (takes):
      parameter 1: "@Answer"
      parameter 2: string
    (result): unknown
  Operation:
    - "@DefinedCall | @SqlStatement | @TicketRequest"
    - message:
        topic: string
        key?: string
        delayMs?: number = 0
        body: unknown
    - take:
        after: number
        through: number
        topic: string
        consumer: string
        lane: number
        lanes: number
    - fail:
        after: number
        position: number
        reason: string
        attempts: number
        topic: string
        consumer: string
        lane: number
        lanes: number
    - parked:
        position: number
        state: "'again' | 'done' | 'failed'"
        topic: string
        consumer: string
        reason?: string
    - forget:
        topic: string
        consumer: string
    - lease:
        lock: string
        holder: string
        keepMs: number
        token?: number
    - fence: "@Fence"
  OperationBranch:
    sql:
      (takes):
        parameter 1: string
        parameter 2?:
          - (any key): "@PlainParameter"
          - (item): "@PlainParameter"
        parameter 3?:
          expect?: "@Expectation"
          forUpdate?: boolean
      (result): "@Result"
  OperationFunction:
    arguments?: generic
    run:
      (takes):
        parameter 1: "@OperationBranch"
        parameter 2:
          (any key): generic
      (result):
        - "@Result | unknown"
        - (any key): "@PlainParameter"
        - (item):
            (any key): "@PlainParameter"
  OperationResult:
    rowsAffected: number
    columns:
      (item): string
    rows:
      (item):
        (item): "@SqlValue"
    types?:
      (item): string
    unlocked?: "true"
  OrmBranch:
    sql:
      (takes):
        parameter 1: string
        parameter 2?: "@Parameters"
      (result):
        (Promise): "@Result"
  Outcome:
    - "@Aborted | @Forgotten | @Unknown"
    - kind: "'committed'"
      transaction: string
      results:
        (any key):
          (item): "@Result"
      heuristic: boolean
      detail?: string
      returned?: string
  Parameter: "@Decimal | @Real | Date | Uint8Array | bigint | boolean | null | number | object | string"
  ParameterValue:
    - "@TypedText | Uint8Array | bigint | boolean | null | number | string"
    - type: "'array'"
      items:
        (item): "@ParameterValue"
  Parameters:
    - (any key): "@Parameter"
    - (item): "@Parameter"
  ParkedMessage:
    consumer: string
    reason: string
    isAgain: boolean
    position: number
    key: string
    body: string
    transaction: string
    atMs: number
  ParkedPlace:
    position: number
    consumer: string
  ParticipantConfig:
    probes: string
    links:
      pingMs: number
      pingTimeoutMs: number
    tls:
      certificate: string
      key: string
      authority: string
    plaintext: "'allowed' | 'refused'"
    callers: string
    wal:
      extendBytes: number
    log:
      level: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn'"
    trace: string
    cluster: string
    node: string
    host: string
    listen: string
    address: string
    zone: string
    database: string
    directory: string
    journal: string
    connections: number
    isolation: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable'"
    coordinators:
      (item): string
    operations: string
    sql: "'allowed' | 'refused'"
    outsideWrites: "'detected' | 'refused'"
    recursiveTriggers?: "'off' | 'on' | 'unset'"
    foreignKeys?: "'off' | 'on' | 'unset'"
    parts?: "'allowed' | 'refused'"
    outbox?: string
    times:
      decisionMs: number
      voteMs: number
      retryCapMs: number
      idleMs: number
      lockWaitMs: number
      statementMs: number
      convoyMs: number
      leaseMs: number
      stopMs: number
    limits:
      rows: number
      resultBytes: number
      peers: number
    messages:
      maxBytes: number
    keys:
      keepMs?: number
      maxBytes: number
    names:
      maxBytes: number
    faults: "@Faults"
  PlainParameter: "@Real | Uint8Array | bigint | boolean | null | number | string"
  Predecessors:
    nodes:
      (item): string
    sinceMs: number
    journals?:
      (item): string
  PreparedBranch:
    transaction: string
    redo: Uint8Array
    isBound: boolean
    vote?:
      protocol: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
      participants:
        (item): string
  PrismaOperation:
    operation: string
    args: unknown
    query:
      (takes):
        parameter 1: never
      (result): PromiseLike
  PrismaQuery:
    sql: string
    args:
      (item): unknown
    argTypes:
      (item):
        scalarType: string
  PrismaRows:
    columnNames:
      (item): string
    columnTypes:
      (item): "@ColumnType"
    rows:
      (item):
        (item): unknown
  Proposal:
    participant: string
    value: "@BallotValue"
  ProxyBatch:
    (takes):
      parameter 1:
        (item):
          sql: string
          params:
            (item): unknown
          method: string
    (result):
      (Promise):
        (item):
          rows:
            (item): unknown
  ProxyQuery:
    (takes):
      parameter 1: string
      parameter 2:
        (item): unknown
      parameter 3: string
    (result):
      (Promise):
        rows:
          (item): unknown
  PublicState: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'heuristic' | 'in-doubt' | 'preparing'"
  QueryLimits:
    rows?: number
    bytes?: number
    isOver?:
      (takes): {}
      (result): boolean
  Real:
    value: number
  ReceivedMessage:
    position: number
    key: string
    body: generic
    json: string
    transaction: string
    committedAt: Date
    wasParked: boolean
  RecordEntry:
    - kind: "'record'"
      transaction: string
      protocol: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
      record: "@LogRecord"
    - {}
  Refusals:
    refused: number
    waiting:
      (any key): number
  ResourceHost:
    conflicts?: "@ConflictReports"
    ready:
      (takes):
        parameter 1: string
      (result): unknown
    committed:
      (takes):
        parameter 1: string
      (result): unknown
    hasCommitted:
      (takes):
        parameter 1: string
      (result): boolean
    mayHaveCommittedBeforeStart?:
      (takes):
        parameter 1: string
      (result): boolean
    isJournalConfirmed:
      (takes): {}
      (result): boolean
    openIds:
      (takes): {}
      (result):
        (item): string
    afterDurable:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    confirm:
      (takes): {}
      (result): unknown
  Restored:
    damaged:
      (Map): string
    waiting?:
      (item): "@WaitingMessages"
    outbox?: "@WaitingChoice"
    inheritance?: "@Inheritance"
    node: string
    service: string
  Result:
    rowsAffected: number
    columns:
      (item): string
    rows:
      (item):
        (item): "@Value"
    types?:
      (item): string
    unlocked?: "true"
    objects:
      - (takes): {}
        (result):
          (item):
            (any key): "@Value"
      - (takes): {}
        (result):
          (item): generic
  RunningCoordinator:
    close:
      (takes): {}
      (result):
        (Promise): unknown
    coordinator: "@OfferedCoordinator"
    address: string
    localAddress: null | string
    ready:
      (Promise): unknown
    node: string
    incarnation: number
  RunningParticipant:
    node: string
    incarnation: number
    participant: "@OfferedParticipant"
    address: string
    localAddress: null | string
    ready:
      (Promise): unknown
    close:
      (takes): {}
      (result):
        (Promise): unknown
  Sample:
    labels?:
      (any key): string
    value: number | object
  SentMessage:
    from: string
    to: string
    kind: string
  ServeOptions:
    log?: "@Log"
    software?: string
    onFatal?:
      (takes):
        parameter 1: "@NemconError"
      (result): never
    onNotReady?:
      (takes):
        parameter 1: "@Misconfiguration"
        parameter 2: string
      (result): unknown
    restoreCommand?: string
  ServeParticipantOptions:
    onNotReady?:
      (takes):
        parameter 1: "@Misconfiguration"
        parameter 2: string
      (result): unknown
    operations?:
      (any key):
        arguments?: "@ArgumentTypes"
        run:
          (takes):
            parameter 1: "@OperationBranch"
            parameter 2:
              (any key): Uint8Array | bigint | number | string
          (result):
            - "@Result | unknown"
            - (any key): "@PlainParameter"
            - (item):
                (any key): "@PlainParameter"
    log?: "@Log"
    software?: string
    onFatal?:
      (takes):
        parameter 1: "@NemconError"
      (result): never
    restoreCommand?: string
    isBesideApplication?: boolean = false
    localListen?: string
    address?: string
  Service:
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    metrics:
      (takes): {}
      (result): string
    atomic:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
        parameter 2?: "@AtomicOptions"
      (result):
        (Promise): generic
    send:
      (takes):
        parameter 1: string
        parameter 2: unknown
        parameter 3?: "@ServiceSendOptions"
      (result):
        (Promise): unknown
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ServiceConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
    afterCommit:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    onAbort:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    grpcInterceptor: "@GrpcInterceptor"
  ServiceConsumeOptions:
    as: string
    lanes?: number
    atOnce?: number = 4
    most?: number = 100
    attempts?: number = 10
    protocol?: string
    timeoutMs?: number = 30000
    signal?: AbortSignal
    onFailure?:
      (takes):
        parameter 1: "@HandlingFailure"
      (result): unknown
    onNotice?:
      (takes):
        parameter 1: "@ConsumerNotice"
      (result): unknown
    at?: string
  ServiceMiddleware:
    - (takes):
        parameter 1: object
        parameter 2: object
      (result):
        (Promise): unknown
    - (takes):
        parameter 1: object
        parameter 2: object
        parameter 3:
          (takes): {}
          (result): unknown
      (result): unknown
  ServiceSendOptions:
    at?: string
    key?: string
    delayMs?: number = 0
  SimulatedCluster:
    client: "@Client"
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
        parameter 2?: "@KilledAt"
        parameter 3?: "@KillOptions"
      (result): unknown
    start:
      (takes):
        parameter 1: string
      (result): unknown
    isUp:
      (takes):
        parameter 1: string
      (result): boolean
    writes:
      (Map): number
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
          (result): "@Delivery"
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
    protocol?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
    coordinators?: number = 1
    acceptors?: number = 0
    limits?:
      participants: number
    seed?: number = 1
  SqlOperation:
    kind: "'sql'"
    statement: string
    parameters:
      - (any key): "@ParameterValue"
      - (item): "@ParameterValue"
    expectRows: null | number
    forUpdate?: boolean = false
    isLockOptional?: boolean
    native?: "'execute' | 'prepare' | 'query'"
  SqlStatement:
    sql: string
    parameters?: "@Parameters"
    expect?: "@Expectation"
    forUpdate?: boolean
  SqlValue: Uint8Array | bigint | null | number | string
  SqliteOptions:
    open?:
      (takes): {}
      (result): object
    services?:
      (any key): string
    grpc?:
      Channel: object
    route?: "'branch' | 'own'"
    isolation?: "'read committed' | 'read uncommitted' | 'repeatable read' | 'serializable'"
    guard?: boolean
    rollbackIf?:
      (takes):
        parameter 1: "@JoinedResponse"
      (result): boolean
    idempotency?: "@IdempotencyOptions"
    atomicRequests?: "@AtomicRequestsOptions"
    required?: boolean
    strict?: boolean
    independentCalls?: boolean
    connections?: number
    waitMs?: number
    client: "@Client"
    participant: string
  SqliteResource:
    guard:
      valid:
        (takes): {}
        (result): boolean
      renew:
        (takes): {}
        (result): unknown
      begin:
        (takes): {}
        (result): unknown
      beginAtOnce:
        (takes): {}
        (result): unknown
      unlocked:
        (takes): {}
        (result): unknown
      beforeCommit:
        (takes): {}
        (result): unknown
      rolledBack:
        (takes): {}
        (result): unknown
    tables:
      service: string
      lastLostNumber: number
      topics: object
      keys: object
      order: object
      ageMs: number
      unsavedAgeMs: number
      saveAge:
        (takes): {}
        (result): unknown
      keysDeletedTo: number
      get:
        (takes):
          parameter 1: generic
          parameter 2: {}
        (result):
          - "null"
          - {}
      consumers:
        (takes):
          parameter 1?: string
        (result):
          (item):
            topic: string
            consumer: string
      neediestConsumers:
        (takes):
          parameter 1: number
        (result):
          (item):
            topic: string
            consumer: string
            kept: number
            parked: number
      toTryAgain:
        (takes):
          parameter 1: string
          parameter 2: string
        (result):
          (item): number
      firstRestored:
        (takes):
          parameter 1: string
        (result): null | number
      parked:
        (takes):
          parameter 1: string
          parameter 2: string
          parameter 3?: "@ParkedPlace"
        (result):
          (item): "@ParkedMessage"
      parkedBytes:
        (takes): {}
        (result): number
      nameBytes:
        (takes): {}
        (result): number
      parkedCounts:
        (takes):
          parameter 1: string
        (result):
          (Map): number
      hasLeases: boolean
      leases:
        (takes):
          parameter 1?: string
          parameter 2?: number
        (result):
          (item): "@Lease"
      message:
        (takes):
          parameter 1: string
          parameter 2: number
        (result): "@StoredMessage | null"
      last:
        (takes):
          parameter 1: string
        (result): number
      nextInLane:
        (takes):
          parameter 1: "@ConsumerLane"
          parameter 2: number
        (result): null | number
      nextParked:
        (takes):
          parameter 1: "@ConsumerLane"
          parameter 2: number
        (result): null | number
      rolledBack:
        (takes): {}
        (result): unknown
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
    keyOf:
      (takes):
        parameter 1: string
      (result): "@TransactionKey | null"
    openBranches:
      (item):
        transaction: string
        phase: "'active' | 'prepared' | 'voting'"
        rows: number
    close:
      (takes): {}
      (result): unknown
    attach:
      (takes):
        parameter 1: "@ResourceHost"
      (result): unknown
  SqliteResourceOptions:
    recursiveTriggers?: "'off' | 'on' | 'unset'"
    parts?: "'allowed' | 'refused'"
    foreignKeys?: "'off' | 'on' | 'unset'"
    file: string
    journalDatabase: Database
    busyMs?: number
    holdsWriteLock?: boolean = false
    ways?: "'alone' | 'cheapest' | 'grouped'"
    watch?:
      (takes):
        parameter 1: string
        parameter 2:
          (takes): {}
          (result): generic
      (result): generic
    outsideWrites?: "'detected' | 'refused'"
    shortage?:
      (takes): {}
      (result): null | string
    onOutsideWrite:
      (takes):
        parameter 1: string
        parameter 2: string
      (result): unknown
    nowMs?:
      (takes): {}
      (result): number
    service?: string
  SqliteService:
    query:
      (takes):
        parameter 1: string
        parameter 2?:
          (item): "@Parameter"
      (result):
        (Promise):
          (item):
            (any key): "@Value"
    middleware: "@ServiceMiddleware"
    join:
      (takes):
        parameter 1: "@TicketHeader"
        parameter 2:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    transact:
      (takes):
        parameter 1:
          (takes):
            parameter 1: "@Transaction"
          (result): PromiseLike | generic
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
            detail?: string
            returned?: string
            value: generic
    bind:
      (takes):
        parameter 1:
          (takes):
            parameter 1?: generic
          (result): PromiseLike | generic
      (result):
        (takes):
          parameter 1?: generic
        (result):
          (Promise): generic
    outside:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
      (result):
        (Promise): generic
    afterDecision:
      (takes):
        parameter 1: "@AfterDecision"
      (result): unknown
    transactionId:
      (takes): {}
      (result): null | string
    setRollbackOnly:
      (takes): {}
      (result): unknown
    drain:
      (takes): {}
      (result):
        (Promise): unknown
    metrics:
      (takes): {}
      (result): string
    atomic:
      (takes):
        parameter 1:
          (takes): {}
          (result): PromiseLike | generic
        parameter 2?: "@AtomicOptions"
      (result):
        (Promise): generic
    send:
      (takes):
        parameter 1: string
        parameter 2: unknown
        parameter 3?: "@ServiceSendOptions"
      (result):
        (Promise): unknown
    consume:
      (takes):
        parameter 1: string
        parameter 2: "@ServiceConsumeOptions"
        parameter 3:
          (takes):
            parameter 1:
              (item):
                position: number
                key: string
                body: generic
                json: string
                transaction: string
                committedAt: Date
                wasParked: boolean
            parameter 2: "@Transaction"
            parameter 3: AbortSignal
            parameter 4: "@HandlerBatch"
          (result):
            (Promise): unknown
      (result):
        (Promise): unknown
    afterCommit:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    onAbort:
      (takes):
        parameter 1:
          (takes): {}
          (result): unknown
      (result): unknown
    grpcInterceptor: "@GrpcInterceptor"
  StoredMessage:
    position: number
    key: string
    body: string
    transaction: string
    atMs: number
  SubmitCall:
    caller?: string
    id: null | string
    protocol: string
    timeoutMs: number
    patienceMs: number
    ageMs?: number
    answerWhen?: "@AnswerWhen"
    branches:
      (item):
        participant: string
        work:
          (takes): {}
          (result): Uint8Array
    traceparent?: string
    tracestate?: string
  SubmitOptions:
    branches:
      (item):
        participant: string
        operations:
          (item): "@Operation"
    protocol?: string
    retryConflicts?: boolean = false
    key?: string
    keyAt?: string
    answerWhen?: "@AnswerWhen"
    timeoutMs?: number
    signal?: AbortSignal
  TestCluster:
    client: "@Client"
    address: string
    reset:
      (takes): {}
      (result):
        (Promise): unknown
    close:
      (takes): {}
      (result):
        (Promise): unknown
  TestClusterOptions:
    participants:
      (any key): string
    stubs?:
      (item): string
  TicketHeader:
    - null | string | undefined
    - (item): string
  TicketOptions:
    required?: boolean
    independentCalls?: boolean
  TicketRequest:
    ticket:
      failed?: string
  TimedStatus:
    transaction: string
    protocol: string
    state: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
    reason: "'' | 'BRANCH_LOST' | 'CANCELLED' | 'CANNOT_PREPARE' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'CURSOR_MOVED' | 'DISK_FULL' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'KEY_EXPIRED' | 'KEY_IN_PROGRESS' | 'KEY_REUSED' | 'KEY_USED' | 'LIMIT_EXCEEDED' | 'LOCK_HELD' | 'LOCK_LOST' | 'NOT_JOINED' | 'OPERATION_FORBIDDEN' | 'OPERATION_REFUSED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'STORE_FULL' | 'TIMEOUT' | 'VOTED_NO'"
    detail: string
    participants:
      (item): string
    startedAt: Date | null
    endedAt: Date | null
    settled: boolean
    key?: string
    caller?: string
    startedAtMs: number
    endedAtMs: number
  TimestampFormat: "'iso8601' | 'unixepoch-ms'"
  ToldStatus:
    state: string
    reason: string
    detail: string
    protocol: string
    participants:
      (item): string
  TransactOptions:
    attempts?: number
    retryConflicts?: boolean = true
    timeoutMs?: number
    signal?: AbortSignal
    key?: string
    keyAt?: string
    protocol?: string
    initiator?: string
    tickets?:
      (item): string
    shared?:
      (item): string
  Transacted:
    - "@Aborted | @Forgotten | @Unknown"
    - kind: "'committed'"
      transaction: string
      results:
        (any key):
          (item): "@Result"
      heuristic: boolean
      detail?: string
      returned?: string
      value: generic
  Transaction:
    id: string
    wasLost: boolean
    used: "@Committed | null"
    isBusy: boolean
    longestWaitMs: number
    on:
      (takes):
        parameter 1: string
      (result): "@Branch"
    commit:
      (takes):
        parameter 1?: "@CommitOptions"
      (result):
        (Promise): "@Outcome"
    abort:
      (takes):
        parameter 1?:
          timeoutMs?: number
      (result):
        (Promise): "@Outcome"
    releaseResponses:
      (takes): {}
      (result): unknown
    settle:
      (takes): {}
      (result):
        (Promise): unknown
    isLastLost: boolean
  TransactionAborted:
    name: "'TransactionAborted'"
    outcome: "@Aborted"
  TransactionKey:
    caller: string
    key: string
  TransactionStatus:
    transaction: string
    protocol: string
    state: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
    reason: "'' | 'BRANCH_LOST' | 'CANCELLED' | 'CANNOT_PREPARE' | 'CONFLICT' | 'CONSTRAINT' | 'COORDINATOR_RESTARTED' | 'CURSOR_MOVED' | 'DISK_FULL' | 'EXPECTATION_FAILED' | 'IDLE_TIMEOUT' | 'KEY_EXPIRED' | 'KEY_IN_PROGRESS' | 'KEY_REUSED' | 'KEY_USED' | 'LIMIT_EXCEEDED' | 'LOCK_HELD' | 'LOCK_LOST' | 'NOT_JOINED' | 'OPERATION_FORBIDDEN' | 'OPERATION_REFUSED' | 'PARTICIPANT_UNREACHABLE' | 'PRESUMED' | 'RESOURCE_FAILED' | 'STATEMENT_FAILED' | 'STATEMENT_REFUSED' | 'STORE_FULL' | 'TIMEOUT' | 'VOTED_NO'"
    detail: string
    participants:
      (item): string
    startedAt: Date | null
    endedAt: Date | null
    settled: boolean
    key?: string
    caller?: string
  TypedText:
    type: "'decimal' | 'json' | 'timestamp'"
    text: string
  Unknown:
    kind: "'unknown'"
    transaction: null | string
    detail: string
    howToAsk: string
  Value: Uint8Array | bigint | null | number | string
  WaitingChoice: "'deliver' | 'park'"
  WaitingMessages:
    topic: string
    consumer: string
    count: number
    isParked: boolean
  WorkOutcome: "'aborted' | 'committed'"
