{{- $moreArgs := list "--restore" "--reason=a restored journal database" "--decision=abort" "--yes" }}
# It never runs by itself. After a restore of the journal database, an operator makes a Job of it.
apiVersion: batch/v1
kind: CronJob
metadata: { name: {{ include "nemcon.shortName" (printf "%s-restore" .Release.Name) }}, labels: {{ include "nemcon.labels" . }} }
spec:
  suspend: true
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      # A second attempt would lack the files of the first, so it needs the backup loaded again.
      backoffLimit: 0
      template:
        metadata: { labels: {{ include "nemcon.labels" . }} }
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "nemcon.pod" . | nindent 10 }}
          containers:
            - name: restore
              {{- include "nemcon.serve" (dict "Values" .Values "Release" .Release "moreArgs" $moreArgs) | nindent 14 }}
          {{- include "nemcon.serveVolumes" . | nindent 10 }}
