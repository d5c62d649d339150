{{- $labels := merge (dict) .Values.monitoring.labels (include "nemcon.labels" . | fromJson) | toJson }}
{{- if .Values.monitoring.podMonitor }}
{{- $admin := include "nemcon.adminSecret" . | quote }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ .Release.Name }}, labels: {{ $labels }} }
spec:
  # The alert rules expect the job nemcon.
  jobLabel: app.kubernetes.io/name
  selector: { matchLabels: {{ include "nemcon.selector" . }} }
  podMetricsEndpoints:
    - port: nemcon
      scheme: https
      interval: 15s
      tlsConfig:
        # The certificate has no pod addresses.
        serverName: {{ include "nemcon.host" . }}
        ca: { secret: { name: {{ $admin }}, key: ca.crt } }
        cert: { secret: { name: {{ $admin }}, key: tls.crt } }
        keySecret: { name: {{ $admin }}, key: tls.key }
{{- end }}
{{- with .Values.monitoring.rules }}
{{- $groups := (fromYaml .).groups | required "monitoring.rules has no groups. Give it by --set-file monitoring.rules=FILE." }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ $.Release.Name }}, labels: {{ $labels }} }
spec: { groups: {{ toJson $groups }} }
{{- end }}
