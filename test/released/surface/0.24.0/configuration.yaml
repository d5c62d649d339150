# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  coordinator:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7410
      address?: string = ""
      zone?: string = ""
      directory: string
      journal?: string = ""
      acceptors?:
        (item): string
      (default of acceptors): list = []
      protocol?:
        unsafe?: "'allowed' | 'refused' = refused"
        default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast' = auto"
      convoyAfter?: number 0..1024 = 4
      times?:
        voteMs?: number 1..2073600000 | string = 5000
        acknowledgementMs?: number 1..2073600000 | string = 200
        retryCapMs?: number 1..2073600000 | string = 5000
        idleMs?: number 1..2073600000 | string = 60000
        leaseMs?: number 300..600000 | string = 3000
        stopMs?: number 0..2073600000 | string = 5000
      outcomes?:
        keepMs?: number 1000..315360000000 | string = 86400000
        maxBytes?: number 1048576..1099511627776 | string = 4194304
      limits?:
        queue?: number 1..1000000 = 10000
        participants?: number 1..1024 = 64
        operations?: number 1..100000 = 1000
        peers?: number 1..100000 = 1000
      probes?: string = ""
      links?:
        pingMs?: number 1..2073600000 | string = 5000
        pingTimeoutMs?: number 1..2073600000 | string = 3000
      tls?:
        certificate?: string = ""
        key?: string = ""
        authority?: string = ""
      plaintext?: "'allowed' | 'refused' = refused"
      callers?: string = ""
      wal?:
        extendBytes?: number 0..4294967296 | string = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of coordinator: "'NEMCON_ACCEPTORS' | 'NEMCON_ADDRESS' | 'NEMCON_CALLERS' | 'NEMCON_CLUSTER' | 'NEMCON_CONVOY_AFTER' | 'NEMCON_DIRECTORY' | 'NEMCON_HOST' | 'NEMCON_JOURNAL' | 'NEMCON_LIMITS_OPERATIONS' | 'NEMCON_LIMITS_PARTICIPANTS' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LIMITS_QUEUE' | 'NEMCON_LINKS_PING_MS' | 'NEMCON_LINKS_PING_TIMEOUT_MS' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_NODE' | 'NEMCON_OUTCOMES_KEEP_MS' | 'NEMCON_OUTCOMES_MAX_BYTES' | 'NEMCON_PLAINTEXT' | 'NEMCON_PROBES' | 'NEMCON_PROTOCOL_DEFAULT' | 'NEMCON_PROTOCOL_UNSAFE' | 'NEMCON_TIMES_ACKNOWLEDGEMENT_MS' | 'NEMCON_TIMES_IDLE_MS' | 'NEMCON_TIMES_LEASE_MS' | 'NEMCON_TIMES_RETRY_CAP_MS' | 'NEMCON_TIMES_STOP_MS' | 'NEMCON_TIMES_VOTE_MS' | 'NEMCON_TLS_AUTHORITY' | 'NEMCON_TLS_CERTIFICATE' | 'NEMCON_TLS_KEY' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES' | 'NEMCON_ZONE'"
  participant:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7420
      address?: string = ""
      zone?: string = ""
      database: string
      directory?: string = ""
      journal?: string = ""
      connections?: number 1..1000 = 16
      isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable' = repeatable-read"
      coordinators:
        (item): string
      operations?: string = ""
      sql?: "'allowed' | 'refused' = allowed"
      outsideWrites?: "'detected' | 'refused' = refused"
      recursiveTriggers?: "'off' | 'on' | 'unset' = unset"
      foreignKeys?: "'off' | 'on' | 'unset' = unset"
      parts?: "'allowed' | 'refused' = refused"
      outbox?: string = ""
      times?:
        decisionMs?: number 1..2073600000 | string = 1000
        voteMs?: number 1..2073600000 | string = 5000
        retryCapMs?: number 1..2073600000 | string = 5000
        idleMs?: number 1..2073600000 | string = 60000
        lockWaitMs?: number 0..2073600000 | string = 1000
        statementMs?: number 1..2073600000 | string = 60000
        convoyMs?: number 1..2073600000 | string = 100
        leaseMs?: number 300..600000 | string = 3000
        stopMs?: number 0..2073600000 | string = 5000
      limits?:
        rows?: number 1..1000000 = 10000
        resultBytes?: number 1024..2097152 | string = 1048576
        peers?: number 1..100000 = 1000
      messages?:
        maxBytes?: number 0..1099511627776 | string = 1073741824
      keys?:
        keepMs?: number 1000..315360000000 | string = 86400000
        maxBytes?: number 0..1099511627776 | string = 4294967296
      names?:
        maxBytes?: number 0..1099511627776 | string = 1073741824
      probes?: string = ""
      links?:
        pingMs?: number 1..2073600000 | string = 5000
        pingTimeoutMs?: number 1..2073600000 | string = 3000
      tls?:
        certificate?: string = ""
        key?: string = ""
        authority?: string = ""
      plaintext?: "'allowed' | 'refused' = refused"
      callers?: string = ""
      wal?:
        extendBytes?: number 0..4294967296 | string = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of participant: "'NEMCON_ADDRESS' | 'NEMCON_CALLERS' | 'NEMCON_CLUSTER' | 'NEMCON_CONNECTIONS' | 'NEMCON_COORDINATORS' | 'NEMCON_DATABASE' | 'NEMCON_DIRECTORY' | 'NEMCON_FOREIGN_KEYS' | 'NEMCON_HOST' | 'NEMCON_ISOLATION' | 'NEMCON_JOURNAL' | 'NEMCON_KEYS_KEEP_MS' | 'NEMCON_KEYS_MAX_BYTES' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LIMITS_RESULT_BYTES' | 'NEMCON_LIMITS_ROWS' | 'NEMCON_LINKS_PING_MS' | 'NEMCON_LINKS_PING_TIMEOUT_MS' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_MESSAGES_MAX_BYTES' | 'NEMCON_NAMES_MAX_BYTES' | 'NEMCON_NODE' | 'NEMCON_OPERATIONS' | 'NEMCON_OUTBOX' | 'NEMCON_OUTSIDE_WRITES' | 'NEMCON_PARTS' | 'NEMCON_PLAINTEXT' | 'NEMCON_PROBES' | 'NEMCON_RECURSIVE_TRIGGERS' | 'NEMCON_SQL' | 'NEMCON_TIMES_CONVOY_MS' | 'NEMCON_TIMES_DECISION_MS' | 'NEMCON_TIMES_IDLE_MS' | 'NEMCON_TIMES_LEASE_MS' | 'NEMCON_TIMES_LOCK_WAIT_MS' | 'NEMCON_TIMES_RETRY_CAP_MS' | 'NEMCON_TIMES_STATEMENT_MS' | 'NEMCON_TIMES_STOP_MS' | 'NEMCON_TIMES_VOTE_MS' | 'NEMCON_TLS_AUTHORITY' | 'NEMCON_TLS_CERTIFICATE' | 'NEMCON_TLS_KEY' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES' | 'NEMCON_ZONE'"
  acceptor:
    (takes):
      cluster?: string = nemcon
      node: string
      host?: string = ""
      listen?: string = 127.0.0.1:7450
      directory: string
      times?:
        flushMs?: number 1..2073600000 | string = 50
        stopMs?: number 0..2073600000 | string = 5000
      limits?:
        peers?: number 1..100000 = 1000
      probes?: string = ""
      links?:
        pingMs?: number 1..2073600000 | string = 5000
        pingTimeoutMs?: number 1..2073600000 | string = 3000
      tls?:
        certificate?: string = ""
        key?: string = ""
        authority?: string = ""
      plaintext?: "'allowed' | 'refused' = refused"
      callers?: string = ""
      wal?:
        extendBytes?: number 0..4294967296 | string = 33554432
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      trace?: string = ""
  variables of acceptor: "'NEMCON_CALLERS' | 'NEMCON_CLUSTER' | 'NEMCON_DIRECTORY' | 'NEMCON_HOST' | 'NEMCON_LIMITS_PEERS' | 'NEMCON_LINKS_PING_MS' | 'NEMCON_LINKS_PING_TIMEOUT_MS' | 'NEMCON_LISTEN' | 'NEMCON_LOG_LEVEL' | 'NEMCON_NODE' | 'NEMCON_PLAINTEXT' | 'NEMCON_PROBES' | 'NEMCON_TIMES_FLUSH_MS' | 'NEMCON_TIMES_STOP_MS' | 'NEMCON_TLS_AUTHORITY' | 'NEMCON_TLS_CERTIFICATE' | 'NEMCON_TLS_KEY' | 'NEMCON_TRACE' | 'NEMCON_WAL_EXTEND_BYTES'"
  cluster file:
    (takes):
      cluster?: string = nemcon
      tls?:
        - string
        - certificate?: string = ""
          key?: string = ""
          authority?: string = ""
      machines:
        (any key):
          address: string
          listen?: string
          probes?: string = ""
          participants?:
            (any key):
              - string
              - database: string
                connections?: number 1..1000 = 16
                isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable' = repeatable-read"
                operations?: string = ""
                sql?: "'allowed' | 'refused' = allowed"
                outsideWrites?: "'detected' | 'refused' = refused"
                recursiveTriggers?: "'off' | 'on' | 'unset' = unset"
                foreignKeys?: "'off' | 'on' | 'unset' = unset"
                parts?: "'allowed' | 'refused' = refused"
                outbox?: string = ""
                times?:
                  decisionMs?: number 1..2073600000 | string = 1000
                  voteMs?: number 1..2073600000 | string = 5000
                  retryCapMs?: number 1..2073600000 | string = 5000
                  idleMs?: number 1..2073600000 | string = 60000
                  lockWaitMs?: number 0..2073600000 | string = 1000
                  statementMs?: number 1..2073600000 | string = 60000
                  convoyMs?: number 1..2073600000 | string = 100
                  leaseMs?: number 300..600000 | string = 3000
                  stopMs?: number 0..2073600000 | string = 5000
                limits?:
                  rows?: number 1..1000000 = 10000
                  resultBytes?: number 1024..2097152 | string = 1048576
                  peers?: number 1..100000 = 1000
                messages?:
                  maxBytes?: number 0..1099511627776 | string = 1073741824
                keys?:
                  keepMs?: number 1000..315360000000 | string = 86400000
                  maxBytes?: number 0..1099511627776 | string = 4294967296
                names?:
                  maxBytes?: number 0..1099511627776 | string = 1073741824
                links?:
                  pingMs?: number 1..2073600000 | string = 5000
                  pingTimeoutMs?: number 1..2073600000 | string = 3000
                callers?: string = ""
                wal?:
                  extendBytes?: number 0..4294967296 | string = 33554432
                log?:
                  level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
                trace?: string = ""
      coordinators?:
        (item): string
      acceptors?:
        (item): string
      directory?: string
      plaintext?: "'allowed' | 'refused' = refused"
      callers?: string = ""
      log?:
        level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
      links?:
        pingMs?: number 1..2073600000 | string = 5000
        pingTimeoutMs?: number 1..2073600000 | string = 3000
      wal?:
        extendBytes?: number 0..4294967296 | string = 33554432
      coordinator?:
        protocol?:
          unsafe?: "'allowed' | 'refused' = refused"
          default?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'auto' | 'paxos-commit' | 'paxos-commit-fast' = auto"
        convoyAfter?: number 0..1024 = 4
        times?:
          voteMs?: number 1..2073600000 | string = 5000
          acknowledgementMs?: number 1..2073600000 | string = 200
          retryCapMs?: number 1..2073600000 | string = 5000
          idleMs?: number 1..2073600000 | string = 60000
          leaseMs?: number 300..600000 | string = 3000
          stopMs?: number 0..2073600000 | string = 5000
        outcomes?:
          keepMs?: number 1000..315360000000 | string = 86400000
          maxBytes?: number 1048576..1099511627776 | string = 4194304
        limits?:
          queue?: number 1..1000000 = 10000
          participants?: number 1..1024 = 64
          operations?: number 1..100000 = 1000
          peers?: number 1..100000 = 1000
        links?:
          pingMs?: number 1..2073600000 | string = 5000
          pingTimeoutMs?: number 1..2073600000 | string = 3000
        callers?: string = ""
        wal?:
          extendBytes?: number 0..4294967296 | string = 33554432
        log?:
          level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
        trace?: string = ""
      participant?:
        connections?: number 1..1000 = 16
        isolation?: "'locking-reads' | 'read-committed' | 'repeatable-read' | 'serializable' = repeatable-read"
        sql?: "'allowed' | 'refused' = allowed"
        outsideWrites?: "'detected' | 'refused' = refused"
        recursiveTriggers?: "'off' | 'on' | 'unset' = unset"
        foreignKeys?: "'off' | 'on' | 'unset' = unset"
        parts?: "'allowed' | 'refused' = refused"
        outbox?: string = ""
        times?:
          decisionMs?: number 1..2073600000 | string = 1000
          voteMs?: number 1..2073600000 | string = 5000
          retryCapMs?: number 1..2073600000 | string = 5000
          idleMs?: number 1..2073600000 | string = 60000
          lockWaitMs?: number 0..2073600000 | string = 1000
          statementMs?: number 1..2073600000 | string = 60000
          convoyMs?: number 1..2073600000 | string = 100
          leaseMs?: number 300..600000 | string = 3000
          stopMs?: number 0..2073600000 | string = 5000
        limits?:
          rows?: number 1..1000000 = 10000
          resultBytes?: number 1024..2097152 | string = 1048576
          peers?: number 1..100000 = 1000
        messages?:
          maxBytes?: number 0..1099511627776 | string = 1073741824
        keys?:
          keepMs?: number 1000..315360000000 | string = 86400000
          maxBytes?: number 0..1099511627776 | string = 4294967296
        names?:
          maxBytes?: number 0..1099511627776 | string = 1073741824
        links?:
          pingMs?: number 1..2073600000 | string = 5000
          pingTimeoutMs?: number 1..2073600000 | string = 3000
        callers?: string = ""
        wal?:
          extendBytes?: number 0..4294967296 | string = 33554432
        log?:
          level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
        trace?: string = ""
      acceptor?:
        times?:
          flushMs?: number 1..2073600000 | string = 50
          stopMs?: number 0..2073600000 | string = 5000
        limits?:
          peers?: number 1..100000 = 1000
        links?:
          pingMs?: number 1..2073600000 | string = 5000
          pingTimeoutMs?: number 1..2073600000 | string = 3000
        callers?: string = ""
        wal?:
          extendBytes?: number 0..4294967296 | string = 33554432
        log?:
          level?: "'debug' | 'error' | 'fatal' | 'info' | 'silent' | 'trace' | 'warn' = info"
        trace?: string = ""
