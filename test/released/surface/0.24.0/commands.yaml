# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  nemcon:
    (takes):
      --json?: flag
      --version?: flag
  nemcon serve:
    (takes):
      argument 1?: several | string
      --json?: flag
      --tls?: string
      --config?: string
      --machine?: string
      --restore?: flag
      --dry-run?: flag
      --coordinator?: string
      --reason?: string
      --yes?: flag
      --decision?: "'abort' | 'commit'"
      --waiting-messages?: "'deliver' | 'park' = park"
      --cluster?: string = nemcon
      --host?: string
      --listen?: string = 127.0.0.1:7410
      --address?: string
      --zone?: string
      --directory?: string = data
      --journal?: string
      --acceptors?: string
      --protocol-unsafe?: string = refused
      --protocol-default?: string = auto
      --convoy-after?: string = 4
      --times-vote-ms?: string = 5000
      --times-acknowledgement-ms?: string = 200
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --times-lease-ms?: string = 3000
      --times-stop-ms?: string = 5000
      --outcomes-keep-ms?: string = 86400000
      --outcomes-max-bytes?: string = 4194304
      --limits-queue?: string = 10000
      --limits-participants?: string = 64
      --limits-operations?: string = 1000
      --limits-peers?: string = 1000
      --probes?: string
      --links-ping-ms?: string = 5000
      --links-ping-timeout-ms?: string = 3000
      --tls-certificate?: string
      --tls-key?: string
      --tls-authority?: string
      --plaintext?: string = refused
      --callers?: string
      --wal-extend-bytes?: string = 33554432
      --log-level?: string = info
      --trace?: string
      --connections?: string = 16
      --isolation?: string = repeatable-read
      --sql?: string = allowed
      --outside-writes?: string = refused
      --recursive-triggers?: string = unset
      --foreign-keys?: string = unset
      --parts?: string = refused
      --outbox?: string
      --times-decision-ms?: string = 1000
      --times-lock-wait-ms?: string = 1000
      --times-statement-ms?: string = 60000
      --times-convoy-ms?: string = 100
      --limits-rows?: string = 10000
      --limits-result-bytes?: string = 1048576
      --messages-max-bytes?: string = 1073741824
      --keys-keep-ms?: string = 86400000
      --keys-max-bytes?: string = 4294967296
      --names-max-bytes?: string = 1073741824
      --stop-with-stdin?: flag
  nemcon sidecar:
    (takes):
      argument 1?: several | string
      --json?: flag
      --local?: string
      --subscribe?: string
      --subscribe-at-once?: string
      --subscribe-parking?: "'automatic' | 'manual' = automatic"
      --proxy?: string
      --atomic?: string
      --atomic-except?: string
      --proxy-max-bytes?: string = 1048576
      --call?: string
      --atomic-at-once?: string = 4
      --atomic-timeout-ms?: string = 10000
      --key-user?: string = Authorization
      --key-tenant?: string = Host
      --config?: string
      --cluster?: string = nemcon
      --node?: string
      --host?: string
      --listen?: string = 127.0.0.1:0
      --address?: string
      --zone?: string
      --database?: string
      --directory?: string
      --journal?: string
      --connections?: string = 16
      --isolation?: string = repeatable-read
      --coordinators?: string = 127.0.0.1:7410
      --operations?: string
      --sql?: string = allowed
      --outside-writes?: string = refused
      --recursive-triggers?: string = unset
      --foreign-keys?: string = unset
      --parts?: string = refused
      --outbox?: string
      --times-decision-ms?: string = 1000
      --times-vote-ms?: string = 5000
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --times-lock-wait-ms?: string = 1000
      --times-statement-ms?: string = 60000
      --times-convoy-ms?: string = 100
      --times-lease-ms?: string = 3000
      --times-stop-ms?: string = 5000
      --limits-rows?: string = 10000
      --limits-result-bytes?: string = 1048576
      --limits-peers?: string = 1000
      --messages-max-bytes?: string = 1073741824
      --keys-keep-ms?: string = 86400000
      --keys-max-bytes?: string = 4294967296
      --names-max-bytes?: string = 1073741824
      --probes?: string
      --links-ping-ms?: string = 5000
      --links-ping-timeout-ms?: string = 3000
      --tls-certificate?: string
      --tls-key?: string
      --tls-authority?: string
      --plaintext?: string = refused
      --callers?: string
      --wal-extend-bytes?: string = 33554432
      --log-level?: string = info
      --trace?: string
      --stop-with-stdin?: flag
  nemcon dev:
    (takes):
      --json?: flag
      --demo?: flag
      --once?: flag
      --directory?: string
      --participants?: string = 3
      --participant?: string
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
      --address?: string
      --zone?: string
      --directory?: string
      --journal?: string
      --acceptors?: string
      --protocol-unsafe?: string = refused
      --protocol-default?: string = auto
      --convoy-after?: string = 4
      --times-vote-ms?: string = 5000
      --times-acknowledgement-ms?: string = 200
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --times-lease-ms?: string = 3000
      --times-stop-ms?: string = 5000
      --outcomes-keep-ms?: string = 86400000
      --outcomes-max-bytes?: string = 4194304
      --limits-queue?: string = 10000
      --limits-participants?: string = 64
      --limits-operations?: string = 1000
      --limits-peers?: string = 1000
      --probes?: string
      --links-ping-ms?: string = 5000
      --links-ping-timeout-ms?: string = 3000
      --tls-certificate?: string
      --tls-key?: string
      --tls-authority?: string
      --plaintext?: string = refused
      --callers?: string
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
      --address?: string
      --zone?: string
      --database?: string
      --directory?: string
      --journal?: string
      --connections?: string = 16
      --isolation?: string = repeatable-read
      --coordinators?: string
      --operations?: string
      --sql?: string = allowed
      --outside-writes?: string = refused
      --recursive-triggers?: string = unset
      --foreign-keys?: string = unset
      --parts?: string = refused
      --outbox?: string
      --times-decision-ms?: string = 1000
      --times-vote-ms?: string = 5000
      --times-retry-cap-ms?: string = 5000
      --times-idle-ms?: string = 60000
      --times-lock-wait-ms?: string = 1000
      --times-statement-ms?: string = 60000
      --times-convoy-ms?: string = 100
      --times-lease-ms?: string = 3000
      --times-stop-ms?: string = 5000
      --limits-rows?: string = 10000
      --limits-result-bytes?: string = 1048576
      --limits-peers?: string = 1000
      --messages-max-bytes?: string = 1073741824
      --keys-keep-ms?: string = 86400000
      --keys-max-bytes?: string = 4294967296
      --names-max-bytes?: string = 1073741824
      --probes?: string
      --links-ping-ms?: string = 5000
      --links-ping-timeout-ms?: string = 3000
      --tls-certificate?: string
      --tls-key?: string
      --tls-authority?: string
      --plaintext?: string = refused
      --callers?: string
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
      --times-stop-ms?: string = 5000
      --limits-peers?: string = 1000
      --probes?: string
      --links-ping-ms?: string = 5000
      --links-ping-timeout-ms?: string = 3000
      --tls-certificate?: string
      --tls-key?: string
      --tls-authority?: string
      --plaintext?: string = refused
      --callers?: string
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
      --for-update?: flag
      --call?: several | string
      --send?: several | string
      --message-key?: string
      --delay-ms?: string
      --protocol?: string
      --timeout-ms?: string = 0
      --id?: string
      --key?: string
      --key-at?: string
      --answer-when?: "'applied' | 'decided'"
      --fence?: flag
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
      --for-update?: flag
      --call?: several | string
      --send?: several | string
      --message-key?: string
      --delay-ms?: string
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
  nemcon messages:
    (takes):
      argument 1?: string
      --json?: flag
      --at: string
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --after?: string = 0
      --limit?: string = 100
      --follow?: flag
      --parked?: flag
      --as?: string
      --park?: string
      --retry?: string
      --drop?: string
      --through?: string
      --skip?: flag
      --new?: flag
      --lanes?: string
  nemcon relay:
    (takes):
      argument 1: string
      --json?: flag
      --at: string
      --to: string
      --as?: string
      --attempts?: string = 10
      --at-once?: string
      --password-env?: string
      --token-env?: string
      --header-env?: string
      --secret-env?: string
      --credentials?: string
      --tls-authority?: string
      --tls-certificate?: string
      --tls-key?: string
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
  nemcon lock:
    (takes):
      argument 1?: string
      argument 2?: several | string
      --json?: flag
      --at: string
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --timeout-ms?: string = 0
      --keep-ms?: string = 10000
      --list?: flag
  nemcon completion:
    (takes):
      argument 1: "'bash' | 'fish' | 'zsh'"
      argument 2?: several | string
      --json?: flag
  nemcon doctor:
    (takes):
      argument 1?: several | string
      --json?: flag
      --connections?: string
      --recursive-triggers?: "'off' | 'on'"
      --foreign-keys?: "'off' | 'on'"
      --parts?: "'allowed' | 'refused'"
      --outbox?: string
      --config?: string
      --role?: "'acceptor' | 'coordinator' | 'participant'"
      --machine?: string
      --directory?: string
      --database?: string
      --journal?: string
      --accept?: flag
  nemcon members:
    (takes):
      --json?: flag
      --coordinator?: string = 127.0.0.1:7410
      NEMCON_COORDINATOR?: variable
      --after?: string
      --wait-ms?: string = 30000
  nemcon certificates:
    (takes):
      --json?: flag
      --serve?: string = []
      --hosts?: string = []
      --config?: string
      --directory?: string
      --coordinators?: string = []
      --participants?: string = []
      --acceptors?: string = []
      --nodes?: string = []
      --callers?: string = []
      --days?: string = 365
      --renew?: flag
  nemcon operator:
    (takes):
      --json?: flag
  nemcon operator in-doubt:
    (takes):
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
  nemcon operator locks:
    (takes):
      argument 1?: string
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
  nemcon operator backup:
    (takes):
      argument 1: string
      argument 2: string
      --json?: flag
  nemcon operator restore:
    (takes):
      argument 1: string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --dry-run?: flag
      --list?: flag
      --node?: string
      --cluster?: string
      --decision?: "'abort' | 'commit'"
      --waiting-messages?: "'deliver' | 'park' = park"
      --reason?: string
      --yes?: flag
  nemcon operator retire:
    (takes):
      argument 1: string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --reason?: string
      --yes?: flag
  nemcon operator forget-consumer:
    (takes):
      argument 1: string
      argument 2: string
      argument 3: string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
  nemcon operator reconfigure:
    (takes):
      argument 1?: several | string
      --json?: flag
      --at?: string = 127.0.0.1:7410
      NEMCON_AT?: variable
      --reason?: string
      --yes?: flag
  nemcon operator migrate:
    (takes):
      argument 1: string
      argument 2: several | string
      --timeout-ms?: string = 30000
      --json?: flag
  nemcon operator unguard:
    (takes):
      argument 1: string
      --json?: flag
  nemcon operator reset:
    (takes):
      argument 1: string
      argument 2?: several | string
      --yes?: flag
      --json?: flag
  nemcon operator move-out:
    (takes):
      argument 1: string
      --journal: string
      NEMCON_JOURNAL?: variable
      --node: string
      --cluster?: string = nemcon
      --json?: flag
  nemcon compare:
    (takes):
      --json?: flag
      --quick?: flag
      --protocols?: string = ["2pc","3pc","paxos-commit"]
      --faults?: string = ["none","coordinator-loss","partition"]
      --at?: "'decided' | 'prepared' | 'voted' | 'working'"
      --seconds?: string = 5
      --repeat?: string = 1
      --rate?: string = 25
      --acceptors?: string = [3]
      --workload?: string
      --timeouts?: string = short
      --databases?: "'postgres' | 'sqlite' = sqlite"
      --enlisted?: flag
      --participants?: string
      --latency?: string = 0
      --seed?: string = 1
      --simulated?: flag
      --regions?: string
      --report?: string = nemcon-compare
      --directory?: string
  nemcon bench:
    (takes):
      --json?: flag
      --databases?: "'postgres' | 'sqlite' = sqlite"
      --replicas?: flag
      --shop?: flag
      --production?: flag
      --events?: flag
      --tpcc?: flag
      --overload-seconds?: string = 8
      --keys?: string = 1000000
      --transactions?: string = 1000000
      --open-snapshot?: flag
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
      --faults?: "'all' | 'crashes' | 'power-cut' = all"
      --workload?: "'convoys' | 'messages' | 'money' | 'operations' | 'takeovers' | 'tickets' = operations"
      --storage?: "'external-databases' | 'later-journals' | 'local' | 'shared-journals'"
      --workers?: string
      --bug?: string
      --trace?: string
  nemcon explore:
    (takes):
      --json?: flag
      --spec?: "'paxos-commit' | 'tcommit' | 'two-phase'"
      --protocol?: "'2pc' | '2pc-presumed-commit' | '2pc-presumed-nothing' | '3pc' | '3pc-plain' | 'paxos-commit' | 'paxos-commit-fast'"
      --bug?: string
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
      --external?: flag
      --last-resource?: flag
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
