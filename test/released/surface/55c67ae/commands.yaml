# Written from release 55c67ae by tools/snapshot-release.ts. Never edit it.
members:
  nemcon:
    (takes):
      --json?: flag
      --version?: flag
  nemcon dev:
    (takes):
      --json?: flag
      --demo?: flag
      --once?: flag
      --directory?: string
      --participants?: string = 3
      --acceptors?: string = 3
      --coordinators?: string = 2
      --port?: string = 7400
      --allow-unsafe?: flag
      --workload?: string = smallbank
      --seed?: string = 1
      --customers?: string = 10000
      --seconds?: string = 4
      --concurrency?: string = 64
  nemcon coordinator:
    (takes):
      --json?: flag
      --config?: string
      --cluster?: string = nemcon
      --node?: string
      --host?: string
      --listen?: string = 127.0.0.1:7410
      --directory?: string
      --acceptors?: string
      --protocol-unsafe?: string = refused
      --protocol-default?: string = auto
      --times-vote-ms?: string = 5000
      --times-acknowledgement-ms?: string = 200
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --outcomes-keep-ms?: string = 86400000
      --outcomes-max-bytes?: string = 25165824
      --limits-queue?: string = 10000
      --limits-participants?: string = 64
      --limits-operations?: string = 1000
      --limits-peers?: string = 1000
      --wal-extend-bytes?: string = 33554432
      --log-level?: string = info
      --trace?: string
      --stop-with-stdin?: flag
  nemcon participant:
    (takes):
      --json?: flag
      --config?: string
      --cluster?: string = nemcon
      --node?: string
      --host?: string
      --listen?: string = 127.0.0.1:7420
      --database?: string
      --coordinators?: string
      --times-decision-ms?: string = 1000
      --times-vote-ms?: string = 5000
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --times-lock-wait-ms?: string = 1000
      --limits-rows?: string = 10000
      --limits-result-bytes?: string = 1048576
      --limits-peers?: string = 1000
      --wal-extend-bytes?: string = 33554432
      --log-level?: string = info
      --trace?: string
      --stop-with-stdin?: flag
  nemcon acceptor:
    (takes):
      --json?: flag
      --config?: string
      --cluster?: string = nemcon
      --node?: string
      --host?: string
      --listen?: string = 127.0.0.1:7450
      --directory?: string
      --times-flush-ms?: string = 50
      --limits-peers?: string = 1000
      --wal-extend-bytes?: string = 33554432
      --log-level?: string = info
      --trace?: string
      --stop-with-stdin?: flag
  nemcon tx:
    (takes):
      --json?: flag
  nemcon tx submit:
    (takes):
      argument 1?: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --on?: several | string
      --parameters?: string
      --expect-rows?: string
      --protocol?: string
      --timeout-ms?: string = 0
      --id?: string
  nemcon tx begin:
    (takes):
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --protocol?: string
      --initiator?: string
      --timeout-ms?: string = 0
  nemcon tx exec:
    (takes):
      argument 1: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --on?: several | string
      --parameters?: string
      --expect-rows?: string
      --last?: flag
      --timeout-ms?: string = 0
  nemcon tx commit:
    (takes):
      argument 1: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --timeout-ms?: string = 0
  nemcon tx abort:
    (takes):
      argument 1: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
  nemcon tx show:
    (takes):
      argument 1: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
  nemcon tx list:
    (takes):
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --state?: string = ""
      --limit?: string = 100
  nemcon tx watch:
    (takes):
      argument 1?: string
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
  nemcon operator:
    (takes):
      --json?: flag
  nemcon operator in-doubt:
    (takes):
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
  nemcon operator resolve:
    (takes):
      argument 1: string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --decision: "'abort' | 'commit'"
      --reason?: string
      --yes?: flag
  nemcon operator forget:
    (takes):
      argument 1: string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --reason?: string
      --yes?: flag
  nemcon operator reconfigure:
    (takes):
      argument 1?: several | string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --reason?: string
      --yes?: flag
  nemcon bench:
    (takes):
      --json?: flag
      --rounds?: string = 5
      --seconds?: string = 2
      --rows?: string = 100000
      --seed?: string = 1
      --directory?: string
      --write?: string
      --only?: string
      --profile?: flag
      --quick?: flag
      --plant?: "'lost-write' | 'slow-baseline'"
  nemcon simulate:
    (takes):
      --json?: flag
      --protocol?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'mixed' | 'paxos-commit' | 'paxos-commit-fast' | 'safe'"
      --seed?: string = 1
      --schedules?: string = 1000
      --faults?: "'all' | 'crashes' = all"
      --workload?: "'money' | 'operations' = operations"
      --workers?: string
      --bug?: "'acceptance-without-promise' | 'careless-watermark' | 'careless-watermark-of-paxos' | 'closed-without-tombstone' | 'damage-not-kept' | 'early-acceptance' | 'early-attempt-acknowledgement' | 'early-proposal' | 'elected-unforced' | 'forced-on-all' | 'gives-up' | 'hidden-damage' | 'ignorant-peer' | 'impatient-branch' | 'impatient-participant' | 'late-yes-presumed' | 'leader-aborts-alone' | 'lost-locks' | 'lost-promise' | 'm1-collecting-unforced' | 'm10-commit-again' | 'm10-commit-again-presumed-commit' | 'm10-commit-again-presumed-nothing' | 'm2-early-acknowledgement' | 'm3-early-commit' | 'm4-early-vote' | 'm5-commit-unforced' | 'm6-prepares-unasked' | 'm8-recordless-acknowledgement' | 'm9-late-prepare' | 'newest-group' | 'no-fence' | 'no-quorum-of-states' | 'no-read-locks' | 'no-tokens' | 'no-tombstone' | 'one-phase-unforced' | 'plain-precommit-unforced' | 'precommit-unforced' | 'promise-by-branch' | 'proposes-prepared' | 'reader-told' | 'refusal-without-tombstone' | 'reused-election' | 's0-naive-timeouts' | 's2-unlocked-recovery' | 's3-without-coordinator' | 's4-no-abdication' | 'small-quorum' | 'stale-reads' | 'star-ignored' | 'vote-after-promise' | 'voter-without-record' | 'wrong-presumption'"
      --trace?: string
  nemcon explore:
    (takes):
      --json?: flag
      --spec?: "'paxos-commit' | 'tcommit' | 'two-phase'"
      --protocol?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
      --bug?: "'acceptance-without-promise' | 'careless-watermark' | 'careless-watermark-of-paxos' | 'closed-without-tombstone' | 'damage-not-kept' | 'early-acceptance' | 'early-attempt-acknowledgement' | 'early-proposal' | 'elected-unforced' | 'forced-on-all' | 'gives-up' | 'hidden-damage' | 'ignorant-peer' | 'impatient-branch' | 'impatient-participant' | 'late-yes-presumed' | 'leader-aborts-alone' | 'lost-locks' | 'lost-promise' | 'm1-collecting-unforced' | 'm10-commit-again' | 'm10-commit-again-presumed-commit' | 'm10-commit-again-presumed-nothing' | 'm2-early-acknowledgement' | 'm3-early-commit' | 'm4-early-vote' | 'm5-commit-unforced' | 'm6-prepares-unasked' | 'm8-recordless-acknowledgement' | 'm9-late-prepare' | 'newest-group' | 'no-fence' | 'no-quorum-of-states' | 'no-read-locks' | 'no-tokens' | 'no-tombstone' | 'one-phase-unforced' | 'plain-precommit-unforced' | 'precommit-unforced' | 'promise-by-branch' | 'proposes-prepared' | 'reader-told' | 'refusal-without-tombstone' | 'reused-election' | 's0-naive-timeouts' | 's2-unlocked-recovery' | 's3-without-coordinator' | 's4-no-abdication' | 'small-quorum' | 'stale-reads' | 'star-ignored' | 'vote-after-promise' | 'voter-without-record' | 'wrong-presumption'"
      --rms?: string = 3
      --acceptors?: string = 3
      --ballots?: string = 2
      --quorum?: string
      --participants?: string = 2
      --coordinators?: string = 1
      --crashes?: string = 1
      --losses?: string
      --duplicates?: string
      --suspicions?: string = 0
      --timers?: string
      --rounds?: string
      --enlisted?: flag
      --trace?: string
      --states?: string = 50000000
      --seconds?: string
  nemcon check:
    (takes):
      argument 1: several | string
      --json?: flag
      --diagram?: "'svg' | 'text'"
      --transaction?: string
      --out?: string
  nemcon doctor:
    (takes):
      --json?: flag
      --config?: string
      --role?: "'acceptor' | 'coordinator' | 'participant'"
      --directory?: string
      --journal?: string
      --accept?: flag
