# Alerts for nemcon's servers, for `rule_files` of Prometheus. docs/operate/operations.md says what to do about each. Two more
# signs are in the log only: lines with `alarm`, and level `fatal`.
groups:
  - name: nemcon
    rules:
      - alert: NemconServerDown
        expr: up{job="nemcon"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Look at its log and exit code: after 70, 74 and 78 another start does not help."

      - alert: NemconServerRestarts
        expr: changes(process_start_time_seconds{job="nemcon"}[15m]) > 3
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          description: "Look at its log and exit code: after 70, 74 and 78 another start does not help."

      - alert: NemconTransactionWaits
        expr: nemcon_longest_wait_seconds > 60
        annotations:
          summary: "A transaction at {{ $labels.instance }} has been {{ $labels.state }} for {{ $value | humanizeDuration }}"
          description: "nemcon operator in-doubt says for whom it waits, and which servers to start; nemcon tx list --state active shows those that still take work."

      - alert: NemconDataNeedsRepair
        expr: nemcon_waiting_transactions{state="heuristic"} > 0
        annotations:
          summary: "{{ $value }} transactions at {{ $labels.instance }} did not end as decided everywhere"
          description: "nemcon operator in-doubt lists them. Correct the data, then say so with nemcon operator forget."

      - alert: NemconNoLink
        expr: nemcon_peer_up == 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has no link to the {{ $labels.role }} {{ $labels.peer }}"
          description: "Start it. If it is lost for good, restore, replace or retire it (docs/operate/recovery.md)."

      - alert: NemconDiskFull
        expr: nemcon_disk_full == 1
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and new transactions are refused"
          description: "They are taken again within a second after there is space."

      - alert: NemconOverload
        expr: rate(nemcon_refused_requests_total[2m]) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} requests a second"
          description: "Its log says for which participants transactions wait."

      - alert: NemconCertificateEnds
        expr: nemcon_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "Replace the files, without a restart (docs/operate/security.md)."
