# Alerts for nemcon's servers, for `rule_files` of Prometheus, with the job named nemcon. Each `runbook_url` is relative
# to this file: put the address of your copy of these docs before it. Two more signs are in the log only: lines with
# `alarm`, and level `fatal`.
groups:
  - name: nemcon
    rules:
      - alert: NemconServerDown
        expr: up{job="nemcon"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Look at its log and exit code: after 70, 74 and 78 another start does not help."
          runbook_url: operate/operations.md#nemconserverdown

      - alert: NemconServerRestarts
        expr: changes(process_start_time_seconds{job="nemcon"}[15m]) > 3
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          description: "Look at its log and exit code: after 70, 74 and 78 another start does not help."
          runbook_url: operate/operations.md#nemconserverrestarts

      - alert: NemconTransactionWaits
        expr: nemcon_longest_wait_seconds > 60
        annotations:
          summary: "A transaction at {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} has been {{ $labels.state }} for {{ $value | humanizeDuration }}"
          description: "nemcon operator in-doubt lists it, with what it waits for."
          runbook_url: operate/operations.md#nemcontransactionwaits

      - alert: NemconDataNeedsRepair
        expr: nemcon_waiting_transactions{state="heuristic"} > 0
        annotations:
          summary: "{{ $value }} transactions at {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} did not end as decided everywhere"
          description: "nemcon operator in-doubt lists them. Correct the data, then say so with nemcon operator forget."
          runbook_url: operate/operations.md#nemcondataneedsrepair

      - alert: NemconNoLink
        expr: nemcon_peer_up == 0
        for: 5m
        annotations:
          summary: "{{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} has no link to the {{ $labels.role }} {{ $labels.peer }}"
          description: "Start it. If it is lost for good, restore, replace or retire it (docs/operate/recovery.md)."
          runbook_url: operate/operations.md#nemconnolink

      - alert: NemconDiskFull
        expr: nemcon_disk_full == 1
        annotations:
          summary: "The disk of {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} is full, and new transactions are refused"
          description: "They are taken again within a second after there is space."
          runbook_url: operate/operations.md#nemcondiskfull

      - alert: NemconOverload
        expr: rate(nemcon_refused_requests_total[2m]) > 0
        for: 5m
        annotations:
          summary: "{{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} refuses {{ $value | humanize }} requests a second"
          description: "Its log says for which participants transactions wait."
          runbook_url: operate/operations.md#nemconoverload

      - alert: NemconCertificateEnds
        expr: nemcon_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "Replace the files, without a restart (docs/operate/security.md)."
          runbook_url: operate/operations.md#nemconcertificateends

      - alert: NemconCallerCertificateEnds
        expr: min by (job, caller) (nemcon_caller_certificate_expiry_timestamp_seconds) - time() < 21 * 86400
        annotations:
          summary: "The certificate of the caller {{ $labels.caller }} ends in {{ $value | humanizeDuration }}"
          description: "Renew it, and copy it to each process of that caller (docs/operate/security.md)."
          runbook_url: operate/operations.md#nemconcallercertificateends

      - alert: NemconDatabaseDown
        expr: nemcon_database_up == 0
        for: 1m
        annotations:
          summary: "The database or application of {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} takes no work"
          description: "The participant's log says why. It finishes decided branches when the database is back: end none in the database itself."
          runbook_url: operate/operations.md#nemcondatabasedown

      # The participant's own pool is often used up under healthy load.
      - alert: NemconFewConnections
        expr: nemcon_database_free_connections{of="server"} < 3
        for: 2m
        annotations:
          summary: "The database server of {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} has {{ $value }} free connections"
          description: "Close idle connections of other programs, or raise max_connections, on standbys first."
          runbook_url: operate/operations.md#nemconfewconnections

      # Never true with max_prepared_transactions = 0.
      - alert: NemconFewPreparedSlots
        expr: nemcon_database_free_prepared_slots < nemcon_database_prepared_slots / 10
        for: 2m
        annotations:
          summary: "The PostgreSQL of {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} can prepare {{ $value }} more transactions"
          description: "End what is in doubt: pg_prepared_xacts lists it. If nothing is, raise max_prepared_transactions, on standbys first."
          runbook_url: operate/operations.md#nemconfewpreparedslots

      - alert: NemconConsumerStuck
        expr: nemcon_consumer_lag_seconds > 60
        for: 1m
        annotations:
          summary: "The consumer {{ $labels.consumer }} of {{ $labels.topic }} at {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: "Start its workers, or look at their log. nemcon messages shows the consumers of a participant."
          runbook_url: operate/operations.md#nemconconsumerstuck

      - alert: NemconParkedMessages
        expr: nemcon_parked_messages > 0
        annotations:
          summary: "{{ $value }} messages of {{ $labels.topic }} at {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }} are parked for {{ $labels.consumer }}"
          description: "nemcon messages --parked says why. Their keys wait. Mend the cause and retry them, or drop them."
          runbook_url: operate/operations.md#nemconparkedmessages

      - alert: NemconOutboxStuck
        expr: nemcon_outbox_parked_rows > 0 or nemcon_outbox_lag_seconds > 60
        for: 1m
        annotations:
          summary: "Rows stay in the outbox of {{ with $labels.node }}{{ . }}@{{ end }}{{ $labels.instance }}"
          description: "The participant's log says why. Parked rows have negative ids."
          runbook_url: operate/operations.md#nemconoutboxstuck

      # Only reasons count that another try could mend. A reason's counter appears at its first abort, and increase() misses
      # what it had then. That costs one scrape, since only aborts that go on fire this alert.
      - alert: NemconManyAborts
        expr: |
          (sum by (job) (increase(nemcon_transactions_total{reason=~"CONFLICT|TIMEOUT|IDLE_TIMEOUT|PARTICIPANT_UNREACHABLE|BRANCH_LOST|COORDINATOR_RESTARTED|PRESUMED|RESOURCE_FAILED|DISK_FULL|KEY_IN_PROGRESS|STORE_FULL"}[2m])) >= 10)
            / sum by (job) (increase(nemcon_transactions_total[2m])) >= 0.25
        for: 2m
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions of {{ $labels.job }} abort for reasons of the cluster"
          description: "nemcon tx list --state aborted shows the reasons."
          runbook_url: operate/operations.md#nemconmanyaborts

      - alert: NemconJournalStoreAway
        expr: nemcon_journal_store_up == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} can't use the PostgreSQL with its journal"
          description: "Its log says why. Its nodes decide nothing until the store is back, and then go on by themselves."
          runbook_url: operate/operations.md#nemconjournalstoreaway

      # A node that has never started has no other metrics, and no peer misses it.
      - alert: NemconNotServed
        expr: max by (job, cluster, name) (nemcon_replica_active) == 0
        for: 1m
        annotations:
          summary: "No process of the cluster {{ $labels.cluster }} serves {{ $labels.name }}"
          description: "The logs of its replicas say why, such as a database that refuses the login."
          runbook_url: operate/operations.md#nemconnotserved

      - alert: NemconCannotTakeOver
        expr: count by (job, instance) (nemcon_takeover_ready == 0) unless on (job, instance) nemcon_journal_store_up == 0
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} would fail to take over {{ $value }} of its nodes"
          description: "Its log says why, such as a password that has changed. Remove the cause before you stop any process."
          runbook_url: operate/operations.md#nemconcannottakeover

      # Minutes are counted, since one lost machine causes several failovers at once.
      - alert: NemconRepeatedTakeovers
        expr: count_over_time((count by (job) (nemcon_failovers_total > nemcon_failovers_total offset 1m))[30m:1m]) >= 3
        annotations:
          summary: "Replicas of {{ $labels.job }} have lost their journals to others in {{ $value }} of the last 30 minutes"
          description: "Look for replicas that crash or pause, and for a slow store. The new holder's log says why it took over."
          runbook_url: operate/operations.md#nemconrepeatedtakeovers
