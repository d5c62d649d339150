{{/* The labels of the servers' pods. The pods of Jobs and tests must not match them. */}}
{{- define "nemcon.selector" -}}
{{ dict "app.kubernetes.io/name" "nemcon" "app.kubernetes.io/instance" .Release.Name | toJson }}
{{- end }}

{{- define "nemcon.acceptorSelector" -}}
{{ dict "app.kubernetes.io/name" "nemcon-acceptor" "app.kubernetes.io/instance" .Release.Name | toJson }}
{{- end }}

{{- define "nemcon.acceptorSet" -}}
{{ include "nemcon.shortName" (printf "%s-acceptors" .Release.Name) }}
{{- end }}

{{- define "nemcon.acceptorHost" -}}
{{ include "nemcon.acceptorSet" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "nemcon.labels" -}}
{{ dict "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/managed-by" .Release.Service | toJson }}
{{- end }}

{{- define "nemcon.host" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The name of a CronJob or a StatefulSet has at most 52 characters. A hash keeps the names of two releases apart that are cut alike. */}}
{{- define "nemcon.shortName" -}}
{{ if le (len .) 52 }}{{ . }}{{ else }}{{ trunc 43 . | trimSuffix "." }}-{{ sha256sum . | trunc 8 }}{{ end }}
{{- end }}

{{/* These two are lists with commas. */}}
{{- define "nemcon.hosts" -}}
{{- $host := include "nemcon.host" . -}}
{{ concat (list $host (printf "%s.cluster.local" $host) .Release.Name) .Values.certificates.hosts | uniq | join "," }}
{{- end }}

{{- define "nemcon.callers" -}}
{{ prepend .Values.certificates.callers "admin" | uniq | join "," }}
{{- end }}

{{- define "nemcon.serverSecret" -}}
{{- if eq .Values.certificates.source "secret" -}}
{{ required "The source secret needs certificates.serverSecret." .Values.certificates.serverSecret }}
{{- else -}}
{{ .Release.Name }}-serve-tls
{{- end -}}
{{- end }}

{{- define "nemcon.adminSecret" -}}
{{- if eq .Values.certificates.source "secret" -}}
{{ required "The source secret needs certificates.adminSecret." .Values.certificates.adminSecret }}
{{- else -}}
{{ .Release.Name }}-admin-tls
{{- end -}}
{{- end }}

{{/* A pod waits for the named keys, and so for the Job that fills the Secret. */}}
{{- define "nemcon.tlsVolume" -}}
name: tls
{{ include "nemcon.tlsSecret" . }}
{{- end }}

{{- define "nemcon.tlsSecret" -}}
secret:
  secretName: {{ . | quote }}
  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }, { key: ca.crt, path: ca.crt }]
{{- end }}

{{- define "nemcon.tlsVariables" -}}
- { name: NEMCON_TLS_CERTIFICATE, value: /tls/tls.crt }
- { name: NEMCON_TLS_KEY, value: /tls/tls.key }
- { name: NEMCON_TLS_AUTHORITY, value: /tls/ca.crt }
{{- end }}

{{/* What every pod has. The user is the image's user "node". */}}
{{- define "nemcon.pod" -}}
securityContext:
  { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* A namespace with a quota admits no container without resources. */}}
{{- define "nemcon.container" -}}
image: {{ .Values.image | quote }}
resources: {{ toJson .Values.resources }}
securityContext: { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
{{- end }}

{{/* It takes the labels of the pods that are to lie apart. */}}
{{- define "nemcon.spread" -}}
{{- $selector := . -}}
topologySpreadConstraints:
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: { matchLabels: {{ $selector }} }
  {{- end }}
{{- end }}

{{- define "nemcon.probes" -}}
ports: [{ name: nemcon, containerPort: 7410 }, { name: probes, containerPort: 7409 }]
startupProbe: { httpGet: { port: probes, path: /livez }, periodSeconds: 2, failureThreshold: 150 }
# The replay of a large journal holds the process up.
livenessProbe: { httpGet: { port: probes, path: /livez }, timeoutSeconds: 5, failureThreshold: 6 }
readinessProbe: { httpGet: { port: probes, path: /readyz }, periodSeconds: 2, timeoutSeconds: 2 }
{{- end }}
