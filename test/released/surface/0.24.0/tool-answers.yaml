# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  nemcon certificates:
    exit code: number = 0
    --json:
      directory: string
      made:
        (item): string
      kept:
        (item): unknown
      isNewAuthority: boolean
  nemcon check:
    exit code: number = 0
    --json:
      events: number
      transactions: number
      violations:
        (item): unknown
      inDoubt:
        (item): unknown
      heuristic:
        (item): unknown
      leftOut: number
  nemcon completion:
    exit code: number = 0
    --json:
      shell: string
      script: string
  nemcon completion, of a word:
    exit code: number = 0
    --json:
      kind: string
      candidates:
        (item):
          word: string
          description: string
  nemcon doctor:
    --json:
      ok: unknown
      checks:
        (item):
          name: unknown
          verdict: unknown
          detail: unknown
  nemcon explore:
    exit code: number = 0
    --json:
      spec: string
      distinct: number
      generated: number
      depth: number
      complete: boolean
      violations:
        (item): unknown
      collisionProbability: number
  nemcon explore, with a broken rule:
    exit code: number = 1
    --json:
      spec: string
      distinct: number
      generated: number
      depth: number
      complete: boolean
      violations:
        (item):
          rule: string
          count: number
          trace:
            (item):
              label: string
              state:
                r1: string
                a1/r1: string
                a2/r1: string
                a3/r1: string
                2a/r1/0: string
                2a/r1/1: string
                sent: string
      collisionProbability: number
  nemcon serve:
    --json:
      ready: boolean
      machine: string
      cluster: string
      address: string
      pid: number
      nodes:
        (item):
          node: string
          role: "'coordinator'"
  nemcon simulate:
    exit code: number = 0
    --json:
      seed: number
      schedules: number
      events: number
      seconds: number
      eventsPerSecond: number
      faults:
        crash: number
        crash at write: number
        torn write: number
        failed write: number
        crash at send: number
        lost tail: number
        cut: number
        partition: number
        cut at message: number
        one-way: number
        suspicion: number
        pause: number
        busy: number
        slow disk: number
        drift: number
        jump: number
        lost directory: number
        stale directory: number
        power cut: number
        lost for good: number
        stop: number
        moved: number
        replaced: number
        retired: number
        lost message: number
        copied message: number
        late message: number
      protocols:
        (item):
          protocol: string
          schedules: number
          events: number
          hash: string
      violations:
        (item): unknown
      hash: string
