{{- $selector := include "nemcon.selector" . }}
{{- /* Two releases on one journal database would take each other's names, and refuse each other's certificates. */}}
{{- range (lookup "apps/v1" "Deployment" .Release.Namespace "").items }}
{{- if and (ne .metadata.name $.Release.Name) (eq (dig "annotations" "nemcon/journal" "" .metadata) $.Values.journal) }}
{{- fail (printf "The release %s uses the Secret %s already. Give this release a journal database of its own, by --set journal=SECRET." .metadata.name $.Values.journal) }}
{{- end }}
{{- end }}
# Each pod runs a coordinator and a replica of every participant, and takes over if another pod is lost.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "nemcon.labels" . }}
  annotations: { nemcon/journal: {{ quote .Values.journal }} }
spec:
  replicas: {{ .Values.replicas }}
  # A pod with a wrong Secret never gets ready, and so replaces no running pod.
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  selector: { matchLabels: {{ $selector }} }
  template:
    metadata: { labels: {{ $selector }} }
    spec:
      automountServiceAccountToken: false
      {{- include "nemcon.pod" . | nindent 6 }}
      {{- include "nemcon.spread" $selector | nindent 6 }}
      containers:
        - name: nemcon
          {{- include "nemcon.serve" . | nindent 10 }}
          {{- include "nemcon.probes" . | nindent 10 }}
          # Clients still find the pod's address for a moment after its deletion.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
      {{- include "nemcon.serveVolumes" . | nindent 6 }}
---
apiVersion: v1
kind: Service
metadata: { name: {{ .Release.Name }}, labels: {{ include "nemcon.labels" . }} }
spec:
  # The name has the address of each pod, so a client can go round a lost one.
  clusterIP: None
  selector: {{ $selector }}
  # A service mesh must pass the bytes on as they are.
  ports: [{ name: tcp-nemcon, port: 7410, targetPort: nemcon, appProtocol: tcp }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: {{ .Release.Name }}, labels: {{ include "nemcon.labels" . }} }
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ $selector }} }
