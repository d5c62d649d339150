{{- define "nemcon.certificatesJob" -}}
backoffLimit: 3
template:
  metadata: { labels: {{ include "nemcon.labels" . }} }
  spec:
    restartPolicy: Never
    serviceAccountName: {{ .Release.Name }}-certificates
    {{- include "nemcon.pod" . | nindent 4 }}
    containers:
      - name: certificates
        {{- include "nemcon.container" . | nindent 8 }}
        command: [node, --input-type=module, --eval, {{ .Files.Get "certificates.mjs" | quote }}, --]
        args:
          - --serve={{ keys .Values.databases | sortAlpha | join "," }}
          - --hosts={{ include "nemcon.hosts" . }}
          - --callers={{ include "nemcon.callers" . }}
          {{- $host := include "nemcon.acceptorHost" . }}
          {{- with .Values.acceptors.names }}
          - --acceptors={{ join (printf "@%s," $host) . }}@{{ $host }}
          {{- end }}
          - --days={{ int .Values.certificates.days }}
        env:
          - { name: RELEASE, value: {{ quote .Release.Name }} }
          - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
          - { name: XDG_CACHE_HOME, value: /data/cache }
        volumeMounts: [{ name: data, mountPath: /data }]
    volumes: [{ name: data, emptyDir: { medium: Memory } }]
{{- end }}

{{- if eq .Values.certificates.source "nemcon" }}
{{- $name := printf "%s-certificates" .Release.Name }}
{{- $labels := include "nemcon.labels" . }}
{{- $job := include "nemcon.certificatesJob" . }}
{{- $secrets := list }}
{{- range concat (list "authority" "serve") .Values.acceptors.names (splitList "," (include "nemcon.callers" .)) }}
{{- $secrets = append $secrets (printf "%s-%s-tls" $.Release.Name .) }}
{{- end }}
{{- range $secrets }}
---
# The Job fills it, and so needs no right to create Secrets.
apiVersion: v1
kind: Secret
metadata: { name: {{ . }}, labels: {{ $labels }} }
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: {{ $name }}, labels: {{ $labels }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $name }}, labels: {{ $labels }} }
rules: [{ apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, patch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $name }}, labels: {{ $labels }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }]
---
# A Job can't be changed. So its name follows its contents, and an upgrade or a rollback with other names runs a new one.
apiVersion: batch/v1
kind: Job
metadata: { name: {{ include "nemcon.shortName" $name }}-{{ sha256sum $job | trunc 8 }}, labels: {{ $labels }} }
spec:
  {{- $job | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: {{ include "nemcon.shortName" $name }}, labels: {{ $labels }} }
spec:
  schedule: {{ quote .Values.certificates.renewSchedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- $job | nindent 6 }}
{{- end }}
