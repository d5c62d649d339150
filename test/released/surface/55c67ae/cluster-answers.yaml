# Written from release 55c67ae by tools/snapshot-release.ts. Never edit it.
members:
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
  nemcon operator forget:
    exit code: number = 0
    --json:
      transaction: string
      node: string
      forgotten: boolean
      reason: string
  nemcon operator in-doubt:
    exit code: number = 0
    --json:
      node: string
      role: "'participant'"
      transactions:
        (item):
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
          forMs: number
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
  nemcon operator resolve:
    exit code: number = 0
    --json:
      transaction: string
      node: string
      did: string
      state: string
      reason: string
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
  nemcon tx abort:
    exit code: number = 0
    --json:
      transaction: string
      outcome: "'aborted'"
      reason: "'CANCELLED'"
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
          startedAt: unknown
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
  nemcon tx show, aborted:
    exit code: number = 1
    --json:
      transaction: string
      protocol: string
      state: string
      reason: "'CANCELLED'"
      participants:
        (item): unknown
      startedAt: unknown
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
  nemcon tx watch:
    exit code: number = 0
    --json:
      transaction: string
      protocol: string
      state: string
      participants:
        (item): string
      startedAt: unknown
      endedAt: string
