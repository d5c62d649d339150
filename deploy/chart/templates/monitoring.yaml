{{- $labels := merge (dict) .Values.monitoring.labels (include "nemcon.labels" . | fromJson) | toJson }}
{{- if .Values.monitoring.podMonitor }}
{{- $admin := include "nemcon.adminSecret" . | quote }}
{{- $monitors := list (list .Release.Name (include "nemcon.selector" .) (include "nemcon.host" .)) }}
{{- if .Values.acceptors.names }}
{{- $monitors = append $monitors (list (include "nemcon.acceptorSet" .) (include "nemcon.acceptorSelector" .) (include "nemcon.acceptorHost" .)) }}
{{- end }}
{{- range $monitors }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ index . 0 }}, labels: {{ $labels }} }
spec:
  selector: { matchLabels: {{ index . 1 }} }
  podMetricsEndpoints:
    - port: nemcon
      scheme: https
      interval: 15s
      # The alert rules expect this job.
      relabelings: [{ targetLabel: job, replacement: nemcon }]
      tlsConfig:
        # The certificate has no pod addresses.
        serverName: {{ index . 2 }}
        ca: { secret: { name: {{ $admin }}, key: ca.crt } }
        cert: { secret: { name: {{ $admin }}, key: tls.crt } }
        keySecret: { name: {{ $admin }}, key: tls.key }
{{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
{{- $groups := (fromYaml .).groups | required "monitoring.rules has no groups. Give it by --set-file monitoring.rules=FILE." }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ $.Release.Name }}, labels: {{ $labels }} }
spec: { groups: {{ toJson $groups }} }
{{- end }}
