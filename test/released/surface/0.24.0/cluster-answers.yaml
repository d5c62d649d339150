# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  GET /v1/cluster:
    status: number = 200
    body:
      node: string
      caller: string
      mayOperate: boolean
      problems:
        (item):
          forMs: unknown
          transaction: string
          count: number
          consumer: unknown
          kind: string
          title: string
          why: string
          next:
            (item):
              text: string
              command: string
      nodes:
        (item):
          node: string
          role: "'acceptor' | 'coordinator' | 'participant'"
          address: string
          service: string
          software: string
          answered: boolean
          why: string
          diskFull: boolean
          waiting: number
          database:
            kind: string
            connections: unknown
            serverConnections: unknown
            preparedSlots: unknown
            outageCause: string
            up: boolean
            why: string
      inDoubt:
        (item): unknown
      unanswered:
        (item):
          node: string
          role: "'participant'"
          address: string
          reason: "'PARTICIPANT_UNREACHABLE'"
          why: string
      decisions:
        commitsPerSecond: number
        abortsPerSecond: number
        p50Ms: number
        p99Ms: number
        aborts:
          (item):
            reason: "'CANCELLED' | 'CONSTRAINT' | 'NOT_JOINED'"
            count: number
            meaning: string
      topics:
        (item):
          participant: string
          topic: string
          messages: number
          bytes: number
      consumers:
        (item):
          participant: string
          topic: string
          consumer: string
          behind: number
          parked: number
          workers: number
          failures: number
          oldestMs: number
          nextPosition: number
          stuck: boolean
      locks:
        (item):
          participant: string
          lock: string
          holder: string
          token: number
          leftMs: number
      cutAt:
        (item): unknown
  GET /v1/cluster/parked:
    status: number = 200
    body:
      messages:
        (item): unknown
      next: number
      risks:
        retry: string
        drop: string
      mayOperate: boolean
  GET /v1/cluster/transactions:
    status: number = 200
    body:
      transactions:
        (item):
          transaction: string
          state: string
          protocol: string
          participants:
            (item): string
          startedAt: string
          endedAt: string
          reason: "'CANCELLED' | 'CONSTRAINT' | 'NOT_JOINED' | string"
          detail: string
          key: string
          caller: string
      next: string
      unanswered:
        (item):
          node: string
          role: "'participant'"
          address: string
          reason: "'PARTICIPANT_UNREACHABLE'"
          why: string
  GET /v1/cluster/transactions/{id}:
    status: number = 200
    body:
      transaction: string
      state: string
      protocol: string
      participants:
        (item): unknown
      startedAt: string
      endedAt: unknown
      reason: string
      detail: string
      key: string
      caller: string
      coordinator: string
      convoy: string
      members:
        (item): unknown
      branches:
        (item): unknown
      next:
        (item):
          text: string
          command: string
      acts:
        (item):
          act: string
          node: string
          decision: string
          label: string
          risks:
            (item): string
          command: string
      resolveAll:
        (item): unknown
      mayOperate: boolean
      diagram: unknown
      unanswered:
        (item):
          node: string
          role: "'participant'"
          address: string
          reason: "'PARTICIPANT_UNREACHABLE'"
          why: string
  GET /v1/in-doubt:
    status: number = 200
    body:
      node: string
      role: "'participant'"
      transactions:
        (item):
          transaction: string
          protocol: string
          state: string
          coordinator: string
          coordinatorConnected: boolean
          participants:
            (item): string
          forMs: number
          locks:
            (item): string
          detail: string
          replacedBy: string
          node: string
          role: "'participant'"
  GET /v1/locks/{lock}:
    status: number = 200
    body:
      lock: string
      holder: string
      token: number
      leftMs: number
  GET /v1/members:
    status: number = 200
    body:
      version: string
      members:
        (item): unknown
      peers:
        (item):
          name: string
          role: "'acceptor' | 'participant'"
          address: string
          holder: string
          zone: string
          up: boolean
      coordinators:
        (item):
          name: string
          role: "'coordinator'"
          address: string
          up: boolean
  GET /v1/messages:
    status: number = 200
    body:
      topics:
        (item):
          topic: string
          last: number
          messages: number
          bytes: number
          consumers:
            (item):
              consumer: string
              lanes: number
              workers: number
              failures: number
              behind: number
              parked: number
              nextPosition: number
  GET /v1/messages/{topic}:
    status: number = 200
    body:
      messages:
        (item): unknown
  GET /v1/transactions:
    status: number = 200
    body:
      transactions:
        (item):
          transaction: string
          protocol: string
          state: string
          reason?: "'CANCELLED' | 'CONSTRAINT'"
          detail?: string
          participants:
            (item): string
          startedAt: string
          endedAt: string
      next: string
  GET /v1/transactions/{id}:
    status: number = 200
    body:
      transaction: string
      protocol: string
      state: string
      reason: "'CANCELLED'"
      detail: string
      participants:
        (item): unknown
      startedAt: string
      endedAt: string
  POST /v1/cluster/parked/drop:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_ACTIVE'"
      detail: string
      retryable: boolean
  POST /v1/cluster/parked/retry:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_ACTIVE'"
      detail: string
      retryable: boolean
  POST /v1/cluster/transactions/{id}/abort:
    status: number = 200
    body:
      text: string
  POST /v1/cluster/transactions/{id}/forget:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_HEURISTIC'"
      detail: string
      retryable: boolean
  POST /v1/cluster/transactions/{id}/resolve:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_IN_DOUBT'"
      detail: string
      retryable: boolean
  POST /v1/cluster/transactions/{id}/resolve-all:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_IN_DOUBT'"
      detail: string
      retryable: boolean
  POST /v1/parts:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'TICKET_REFUSED'"
      detail: string
      retryable: boolean
  POST /v1/parts/{id}/{participant}:
    status: number = 409
    body:
      type: string
      title: string
      status: number
      reason: "'TICKET_REFUSED'"
      detail: string
      retryable: boolean
  POST /v1/pending-work:
    status: number = 501
    body:
      type: string
      title: string
      status: number
      reason: "'NOT_AVAILABLE'"
      detail: string
      retryable: boolean
  POST /v1/transactions, aborted:
    status: number = 200
    body:
      transaction: string
      outcome: "'aborted'"
      reason: "'CONSTRAINT'"
      detail: string
      participant: string
      retryable: boolean
  POST /v1/transactions, committed:
    status: number = 200
    body:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): string
              rows:
                (item):
                  (item): number
  POST /v1/transactions, refused:
    status: number = 404
    body:
      type: string
      title: string
      status: number
      reason: "'UNKNOWN_PARTICIPANT'"
      detail: string
      retryable: boolean
  POST /v1/transactions/begin:
    status: number = 201
    body:
      transaction: string
      protocol: string
      idleTimeoutMs: number
      began: number
  POST /v1/transactions/join:
    status: number = 200
    body:
      transaction: string
      participant: string
  POST /v1/transactions/leave:
    status: number = 200
    body: {}
  POST /v1/transactions/leave, failed:
    status: number = 200
    body:
      transaction: string
      outcome: "'aborted'"
      reason: "'NOT_JOINED'"
      detail: string
      retryable: boolean
  POST /v1/transactions/{id}/abort:
    status: number = 200
    body:
      transaction: string
      outcome: "'aborted'"
      reason: "'CANCELLED'"
      detail: string
      retryable: boolean
  POST /v1/transactions/{id}/branches/{participant}:
    status: number = 200
    body:
      results:
        (item):
          rowsAffected: number
          columns:
            (item): string
          rows:
            (item):
              (item): number
  POST /v1/transactions/{id}/branches/{participant}, for a ticket:
    status: number = 200
    body:
      results:
        (item):
          rowsAffected: number
          columns:
            (item): string
          rows:
            (item):
              (item): string
  POST /v1/transactions/{id}/commit:
    status: number = 200
    body:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item): unknown
  metrics of acceptor:
    nemcon_info:
      kind: metric = gauge
      labels: "'cluster' | 'node' | 'role' | 'version'"
    nemcon_open_transactions:
      kind: metric = gauge
    nemcon_waiting_transactions:
      kind: metric = gauge
      labels: "'state'"
    nemcon_longest_wait_seconds:
      kind: metric = gauge
      labels: "'state'"
    nemcon_turn_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_inputs_total:
      kind: metric = counter
    nemcon_queued_inputs:
      kind: metric = gauge
    nemcon_peer_up:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_queued_bytes:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_dropped_messages_total:
      kind: metric = counter
      labels: "'peer' | 'role'"
    nemcon_forced_write_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_journal_rows_total:
      kind: metric = counter
    nemcon_journal_bytes:
      kind: metric = gauge
    nemcon_disk_full:
      kind: metric = gauge
    nemcon_caller_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    nemcon_refused_certificates_total:
      kind: metric = counter
      labels: "'reason'"
    nemcon_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    process_cpu_seconds_total:
      kind: metric = counter
    process_resident_memory_bytes:
      kind: metric = gauge
    process_start_time_seconds:
      kind: metric = gauge
  metrics of coordinator:
    nemcon_info:
      kind: metric = gauge
      labels: "'cluster' | 'node' | 'role' | 'version'"
    nemcon_open_transactions:
      kind: metric = gauge
      labels: "'state'"
    nemcon_waiting_transactions:
      kind: metric = gauge
      labels: "'state'"
    nemcon_longest_wait_seconds:
      kind: metric = gauge
      labels: "'state'"
    nemcon_turn_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_inputs_total:
      kind: metric = counter
    nemcon_queued_inputs:
      kind: metric = gauge
    nemcon_peer_up:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_queued_bytes:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_dropped_messages_total:
      kind: metric = counter
      labels: "'peer' | 'role'"
    nemcon_forced_write_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_journal_rows_total:
      kind: metric = counter
    nemcon_journal_bytes:
      kind: metric = gauge
    nemcon_disk_full:
      kind: metric = gauge
    nemcon_transactions_total:
      kind: metric = counter
      labels: "'outcome' | 'protocol' | 'reason'"
    nemcon_commit_duration_seconds:
      kind: metric = histogram
      labels: "'le' | 'protocol'"
    nemcon_convoys_total:
      kind: metric = counter
      labels: "'outcome'"
    nemcon_convoy_members_total:
      kind: metric = counter
    nemcon_refused_requests_total:
      kind: metric = counter
    nemcon_caller_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    nemcon_refused_certificates_total:
      kind: metric = counter
      labels: "'reason'"
    nemcon_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    process_cpu_seconds_total:
      kind: metric = counter
    process_resident_memory_bytes:
      kind: metric = gauge
    process_start_time_seconds:
      kind: metric = gauge
  metrics of participant:
    nemcon_info:
      kind: metric = gauge
      labels: "'cluster' | 'node' | 'role' | 'version'"
    nemcon_open_transactions:
      kind: metric = gauge
      labels: "'state'"
    nemcon_waiting_transactions:
      kind: metric = gauge
      labels: "'state'"
    nemcon_longest_wait_seconds:
      kind: metric = gauge
      labels: "'state'"
    nemcon_lock_waiting_requests:
      kind: metric = gauge
    nemcon_lock_wait_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_turn_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_inputs_total:
      kind: metric = counter
    nemcon_queued_inputs:
      kind: metric = gauge
    nemcon_peer_up:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_queued_bytes:
      kind: metric = gauge
      labels: "'peer' | 'role'"
    nemcon_peer_dropped_messages_total:
      kind: metric = counter
      labels: "'peer' | 'role'"
    nemcon_forced_write_duration_seconds:
      kind: metric = histogram
      labels: "'le'"
    nemcon_journal_rows_total:
      kind: metric = counter
    nemcon_journal_bytes:
      kind: metric = gauge
    nemcon_disk_full:
      kind: metric = gauge
    nemcon_database_up:
      kind: metric = gauge
    nemcon_database_free_connections:
      kind: metric = gauge
    nemcon_database_prepared_slots:
      kind: metric = gauge
    nemcon_database_free_prepared_slots:
      kind: metric = gauge
    nemcon_consumer_lag_messages:
      kind: metric = gauge
      labels: "'consumer' | 'topic'"
    nemcon_consumer_lag_seconds:
      kind: metric = gauge
      labels: "'consumer' | 'topic'"
    nemcon_parked_messages:
      kind: metric = gauge
      labels: "'consumer' | 'topic'"
    nemcon_caller_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    nemcon_refused_certificates_total:
      kind: metric = counter
      labels: "'reason'"
    nemcon_certificate_expiry_timestamp_seconds:
      kind: metric = gauge
    process_cpu_seconds_total:
      kind: metric = counter
    process_resident_memory_bytes:
      kind: metric = gauge
    process_start_time_seconds:
      kind: metric = gauge
  nemcon acceptor:
    --json:
      ready: boolean
      role: "'acceptor'"
      node: string
      cluster: string
      address: string
      pid: number
      directory: string
  nemcon coordinator:
    --json:
      ready: boolean
      role: "'coordinator'"
      node: string
      cluster: string
      address: string
      pid: number
      directory: string
  nemcon doctor, of a journal:
    exit code: number = 0
    --json:
      file: string
      format: number
      earlierRelease: unknown
      cluster: string
      node: string
      role: "'coordinator'"
      log: string
      incarnation: number
      created: string
      firstSequence: number
      lastSequence: number
      bytes: number
      witness:
        log: string
        incarnation: number
        sequence: number
        chain: number
      rows:
        (item):
          sequence: number
          incarnation: number
          bytes: number
          entries:
            (item): unknown
      openTransactions:
        (item): unknown
      damages:
        (item): unknown
  nemcon lock, its command's variables:
    exit code: number = 0
    --json:
      NEMCON_LOCK: string
      NEMCON_LOCK_AT: string
      NEMCON_TOKEN: string
  nemcon lock, to list:
    exit code: number = 0
    --json:
      locks:
        (item):
          lock: string
          holder: string
          token: number
          leftMs: number
  nemcon members:
    exit code: number = 0
    --json:
      version: string
      members:
        (item): unknown
      peers:
        (item):
          name: string
          role: "'acceptor' | 'participant'"
          address: string
          holder: string
          zone: string
          up: boolean
      coordinators:
        (item):
          name: string
          role: "'coordinator'"
          address: string
          up: boolean
  nemcon messages, of a topic:
    exit code: number = 0
    --json:
      position: number
      key: string
      body:
        order: string
      transaction: string
      at: string
  nemcon messages, parked:
    exit code: number = 0
    --json:
      parked:
        (item):
          key: string
          transaction: string
          position: number
          consumer: string
          reason: string
          body:
            order: string
          at: string
          again: boolean
  nemcon messages, to drop:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): unknown
              rows:
                (item): unknown
  nemcon messages, to skip:
    exit code: number = 0
    --json:
      skipped: number
  nemcon messages, topics:
    exit code: number = 0
    --json:
      participant: string
      topics:
        (item):
          topic: string
          last: number
          messages: number
          bytes: number
          consumers:
            (item):
              consumer: string
              lanes: number
              workers: number
              failures: number
              behind: number
              parked: number
              nextPosition: number
  nemcon operator backup:
    exit code: number = 0
    --json:
      service: string
      node: string
      role: "'participant'"
      cluster: string
      database: string
      copy: string
      bytes: number
      takenAt: string
      external: boolean
  nemcon operator forget:
    exit code: number = 0
    --json:
      transaction: string
      node: string
      forgotten: boolean
      reason: string
  nemcon operator forget-consumer:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): unknown
              rows:
                (item): unknown
  nemcon operator in-doubt:
    exit code: number = 0
    --json:
      node: string
      role: "'participant'"
      transactions:
        (item):
          node: string
          role: "'participant'"
          address: string
          participants:
            (item): string
          locks:
            (item): string
          transaction: string
          protocol: string
          state: string
          coordinator: string
          coordinatorConnected: boolean
          detail: string
          replacedBy: string
          forMs: number
      unanswered:
        (item):
          node: string
          role: "'coordinator' | 'participant'"
          why: string
  nemcon operator locks:
    exit code: number = 0
    --json:
      branches:
        (item):
          transaction: string
          state: string
          protocol: string
          coordinator: string
          forMs: number
          locks:
            (item): string
          waitsFor:
            (item): unknown
          waiting:
            (item): unknown
  nemcon operator migrate, without a directory:
    exit code: number = 78
    --json:
      error:
        reason: "'DATABASE_UNUSABLE'"
        message: string
  nemcon operator move-out, without a store:
    exit code: number = 75
    --json:
      error:
        reason: "'JOURNAL_UNAVAILABLE'"
        message: string
  nemcon operator reconfigure:
    exit code: number = 0
    --json:
      node: string
      groups:
        (item):
          version: number
          current: boolean
          from: string
          acceptors:
            (item):
              node: string
              address: string
              linked: boolean
          reason: string
          atMs: number
          open: number
          held: number
          unknown: boolean
      changed: boolean
      reason: string
  nemcon operator reconfigure, to list:
    exit code: number = 0
    --json:
      node: string
      groups:
        (item):
          version: number
          current: boolean
          from: string
          acceptors:
            (item):
              node: string
              address: string
              linked: boolean
          reason: string
          atMs: number
          open: number
          held: number
          unknown: boolean
  nemcon operator reset, without a journal:
    exit code: number = 64
    --json:
      error:
        reason: "'USAGE'"
        message: string
  nemcon operator resolve:
    exit code: number = 0
    --json:
      transaction: string
      node: string
      did: string
      state: string
      reason: string
  nemcon operator restore:
    exit code: number = 0
    --json:
      service: string
      unreadable: string
      missing:
        (item): unknown
      complete: boolean
      gaps:
        (item): string
      prepared:
        (item): unknown
      node: string
      damaged:
        (item): unknown
      reason: string
      restoredAt: string
  nemcon operator restore, as a dry run:
    exit code: number = 0
    --json:
      service: string
      unreadable: string
      missing:
        (item): unknown
      complete: boolean
      gaps:
        (item): string
      prepared:
        (item): unknown
      dryRun: boolean
  nemcon operator restore, to list:
    exit code: number = 0
    --json:
      restores:
        (item):
          service: string
          unreadable: string
          missing:
            (item): unknown
          complete: boolean
          gaps:
            (item): string
          prepared:
            (item): unknown
          node: string
          damaged:
            (item): unknown
          reason: string
          restoredAt: string
  nemcon operator retire:
    exit code: number = 0
    --json:
      participant: string
      coordinators:
        (item):
          node: string
          retiredAtMs: number
          reason: string
          lost:
            (item): unknown
          open:
            (item): unknown
  nemcon operator unguard:
    exit code: number = 0
    --json:
      database: string
      triggers: number
  nemcon participant:
    --json:
      ready: boolean
      role: "'participant'"
      node: string
      cluster: string
      address: string
      pid: number
      database: string
      coordinators:
        (item): string
  nemcon relay:
    exit code: number = 0
    --json:
      topic: string
      carried: number
  nemcon sidecar, its application's variables:
    exit code: number = 0
    --json:
      NEMCON_URL: string
      NEMCON_COORDINATOR: string
      NEMCON_COORDINATORS: string
      NEMCON_PARTICIPANT: string
  nemcon tx abort:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'aborted'"
      reason: "'CANCELLED'"
      detail: string
      retryable: boolean
  nemcon tx begin:
    exit code: number = 0
    --json:
      transaction: string
      protocol: string
      idleTimeoutMs: number
  nemcon tx commit:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item): unknown
  nemcon tx exec:
    exit code: number = 0
    --json:
      transaction: string
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): string
              rows:
                (item):
                  (item): number
  nemcon tx exec, last:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): unknown
              rows:
                (item): unknown
  nemcon tx list:
    exit code: number = 0
    --json:
      transactions:
        (item):
          transaction: string
          protocol: string
          state: string
          participants:
            (item): string
          startedAt: string
          endedAt: string
          reason?: "'CANCELLED' | 'CONSTRAINT'"
          detail?: string
      more: boolean
  nemcon tx list, without a coordinator:
    exit code: number = 75
    --json:
      error:
        reason: "'COORDINATOR_UNREACHABLE'"
        message: string
        address: string
  nemcon tx show, aborted:
    exit code: number = 1
    --json:
      transaction: string
      protocol: string
      state: string
      reason: "'CANCELLED'"
      detail: string
      participants:
        (item): unknown
      startedAt: string
      endedAt: string
  nemcon tx show, open:
    exit code: number = 2
    --json:
      transaction: string
      protocol: string
      state: string
      participants:
        (item): string
      startedAt: string
      endedAt: unknown
  nemcon tx submit, aborted:
    exit code: number = 1
    --json:
      transaction: string
      outcome: "'aborted'"
      reason: "'CONSTRAINT'"
      detail: string
      participant: string
      retryable: boolean
  nemcon tx submit, committed:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): string
              rows:
                (item):
                  (item): number
  nemcon tx submit, from stdin:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): string
              rows:
                (item):
                  (item): number
  nemcon tx submit, refused:
    exit code: number = 1
    --json:
      error:
        reason: "'UNKNOWN_PARTICIPANT'"
        message: string
  nemcon tx submit, with a wrong flag:
    exit code: number = 64
    --json:
      error:
        reason: "'USAGE'"
        message: string
  nemcon tx submit, with messages:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'committed'"
      branches:
        (item):
          participant: string
          results:
            (item):
              rowsAffected: number
              columns:
                (item): unknown
              rows:
                (item): unknown
  nemcon tx watch:
    exit code: number = 0
    --json:
      transaction: string
      protocol: string
      state: string
      participants:
        (item): string
      startedAt: string
      endedAt: string
