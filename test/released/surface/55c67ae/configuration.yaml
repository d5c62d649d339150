# Written from release 55c67ae by tools/snapshot-release.ts. Never edit it.
members:
  coordinator:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7410
      directory: string
      acceptors?:
        (item): string
      (default of acceptors): list = []
      protocol?:
        unsafe?: "'allowed' | 'refused' = refused"
        default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast' = auto"
      times?:
        voteMs?: number 1..2073600000 = 5000
        acknowledgementMs?: number 1..2073600000 = 200
        retryCapMs?: number 1..2073600000 = 5000
        idleMs?: number 1..2073600000 = 60000
      outcomes?:
        keepMs?: number 1000..315360000000 = 86400000
        maxBytes?: number 1048576..1099511627776 = 25165824
      limits?:
        queue?: number 1..1000000 = 10000
        participants?: number 1..1024 = 64
        operations?: number 1..100000 = 1000
        peers?: number 1..100000 = 1000
      wal?:
        extendBytes?: number 0..4294967296 = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of coordinator: "'NEMCON_ACCEPTORS' | 'NEMCON_CLUSTER' | 'NEMCON_DIRECTORY' | 'NEMCON_HOST' | 'NEMCON_LIMITS_OPERATIONS' | 'NEMCON_LIMITS_PARTICIPANTS' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LIMITS_QUEUE' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_NODE' | 'NEMCON_OUTCOMES_KEEP_MS' | 'NEMCON_OUTCOMES_MAX_BYTES' | 'NEMCON_PROTOCOL_DEFAULT' | 'NEMCON_PROTOCOL_UNSAFE' | 'NEMCON_TIMES_ACKNOWLEDGEMENT_MS' | 'NEMCON_TIMES_IDLE_MS' | 'NEMCON_TIMES_RETRY_CAP_MS' | 'NEMCON_TIMES_VOTE_MS' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES'"
  participant:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7420
      database: string
      coordinators:
        (item): string
      times?:
        decisionMs?: number 1..2073600000 = 1000
        voteMs?: number 1..2073600000 = 5000
        retryCapMs?: number 1..2073600000 = 5000
        idleMs?: number 1..2073600000 = 60000
        lockWaitMs?: number 0..2073600000 = 1000
      limits?:
        rows?: number 1..1000000 = 10000
        resultBytes?: number 1024..2097152 = 1048576
        peers?: number 1..100000 = 1000
      wal?:
        extendBytes?: number 0..4294967296 = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of participant: "'NEMCON_CLUSTER' | 'NEMCON_COORDINATORS' | 'NEMCON_DATABASE' | 'NEMCON_HOST' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LIMITS_RESULT_BYTES' | 'NEMCON_LIMITS_ROWS' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_NODE' | 'NEMCON_TIMES_DECISION_MS' | 'NEMCON_TIMES_IDLE_MS' | 'NEMCON_TIMES_LOCK_WAIT_MS' | 'NEMCON_TIMES_RETRY_CAP_MS' | 'NEMCON_TIMES_VOTE_MS' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES'"
  acceptor:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7450
      directory: string
      times?:
        flushMs?: number 1..2073600000 = 50
      limits?:
        peers?: number 1..100000 = 1000
      wal?:
        extendBytes?: number 0..4294967296 = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of acceptor: "'NEMCON_CLUSTER' | 'NEMCON_DIRECTORY' | 'NEMCON_HOST' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_NODE' | 'NEMCON_TIMES_FLUSH_MS' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES'"
