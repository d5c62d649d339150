# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  nemcon bench:
    --json:
      nemcon: unknown
      verdict: unknown
      cutShort: unknown
      startedAt: unknown
      elapsedSeconds: unknown
      machine:
        cpu: unknown
        cores: unknown
        memoryBytes: unknown
        system: unknown
        fileSystem: unknown
        node: unknown
        sqlite: unknown
        grpc: unknown
      rounds: unknown
      seconds: unknown
      workload:
        seed: unknown
        records: unknown
        valueBytes: unknown
      figures:
        (item):
          name: unknown
          unit: unknown
          meaning: unknown
          direction: unknown
          target: unknown
          later: unknown
          rounds:
            (item): unknown
          spread:
            median: unknown
            min: unknown
            max: unknown
          reached: unknown
          invalid: unknown
      measurements:
        (item):
          name: unknown
          system: unknown
          way: unknown
          keys: unknown
          concurrency: unknown
          committed: unknown
          aborted: unknown
          unknown: unknown
          latencyMs:
            p50: unknown
            p90: unknown
            p99: unknown
            max: unknown
          reasons: {}
          compared: unknown
          violations:
            (item): unknown
          round: unknown
          seconds: unknown
          perSecond: unknown
          cpuMicros:
            total: unknown
            processes:
              coordinator: unknown
              bank-a: unknown
              bank-b: unknown
              bank-c: unknown
              client: unknown
          cores:
            used: unknown
            others: unknown
      storage:
        (item): unknown
      application:
        (item): unknown
      partCosts:
        (item): unknown
      proxyCosts:
        (item): unknown
      limits:
        (item): unknown
      profiled: unknown
      profiles:
        (item): unknown
  nemcon compare:
    --json:
      verdict: unknown
      why: unknown
      situation: {}
      runs:
        (item):
          protocol: unknown
          fault: unknown
          round: unknown
          verdict: unknown
          why: unknown
          expected: unknown
          submitted: unknown
          committed: unknown
          aborted: unknown
          unknown: unknown
          throughput: unknown
          latencyMs:
            p50: unknown
            p90: unknown
            p99: unknown
            max: unknown
          inDoubtMs:
            p50: unknown
            p99: unknown
            max: unknown
          outageMs: unknown
          lockedMs:
            max: unknown
            struck: unknown
            others: unknown
          inDoubtAtFault: unknown
          violations:
            (item): unknown
          perCommit:
            messages: unknown
            forcedWrites: unknown
            messageDelays: unknown
          costs:
            commits: unknown
            branches: unknown
            failures: unknown
            measures:
              (item):
                measure: unknown
                measured: unknown
                formula: unknown
                byFormula: unknown
                differences:
                  (item):
                    by: unknown
                    why: unknown
          acceptors: unknown
          journal: unknown
      results:
        (item):
          protocol: unknown
          acceptors: unknown
          journal: unknown
          fault: unknown
          verdict: unknown
          counted: unknown
          submitted: unknown
          committed: unknown
          aborted: unknown
          unknown: unknown
          lockedMs:
            median: unknown
            min: unknown
            max: unknown
          lockedAtStruckMs: unknown
          lockedAtOthersMs: unknown
          outageMs: unknown
          latencyP50Ms:
            median: unknown
            min: unknown
            max: unknown
          latencyP99Ms:
            median: unknown
            min: unknown
            max: unknown
          latencyMaxMs:
            median: unknown
            min: unknown
            max: unknown
      findings:
        (item): unknown
      totals:
        (item):
          protocol: unknown
          transaction: unknown
          branches: unknown
          failures: unknown
          measures:
            (item):
              measure: unknown
              measured: unknown
              formula: unknown
              byFormula: unknown
              differences:
                (item):
                  by: unknown
                  why: unknown
      report: unknown
  nemcon compare, simulated:
    exit code: number = 0
    --json:
      situation:
        Databases: string
        Timeouts: string
        Load: string
      simulated:
        (item):
          protocol: string
          regions: string
          participants: number
          commitMs:
            p50: number
            max: number
          regionLossMs: unknown
      totals:
        (item):
          protocol: string
          transaction: string
          branches: number
          failures: number
          measures:
            (item):
              measure: string
              measured: number
              formula: string
              byFormula: number
              differences:
                (item):
                  by: number
                  why: string
  nemcon dev:
    --json:
      ready?: unknown
      directory?: unknown
      gateway?: unknown
      coordinators?:
        (item): unknown
      participants?:
        (item):
          name: unknown
          address: unknown
          database: unknown
      acceptors?:
        (item): unknown
      pids?:
        coordinator-1: unknown
        bank-a: unknown
        bank-b: unknown
      demo?:
        workload: unknown
        seed: unknown
        submitted: unknown
        committed: unknown
        aborted: {}
        refused: {}
        unknown: unknown
        asked: unknown
        types: {}
        perSecond: unknown
        branchesLeft: unknown
        killed:
          name: unknown
          underway: unknown
          inDoubt: unknown
          locks: unknown
          answeredMeanwhile: unknown
          downMs: unknown
          resolvedMs: unknown
          inDoubtMs: unknown
          kills: unknown
        left:
          (item): unknown
        verdict:
          valid: unknown
          compared: unknown
          basis: unknown
          violations:
            (item): unknown
          moneyBefore: unknown
          moneyAfter: unknown
          moneyMoved: unknown
