# Commits a transaction that has a branch in every database, and changes no row.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  labels: {{ include "nemcon.labels" . }}
  annotations: { helm.sh/hook: test, helm.sh/hook-delete-policy: before-hook-creation }
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "nemcon.pod" . | nindent 2 }}
  containers:
    - name: test
      {{- include "nemcon.container" . | nindent 6 }}
      args:
        - tx
        - submit
        - --coordinator={{ include "nemcon.host" . }}:7410
        {{- range $name, $_ := .Values.databases }}
        - --on
        - {{ quote $name }}
        - SELECT 1
        {{- end }}
      env:
        {{- include "nemcon.tlsVariables" . | nindent 8 }}
        - { name: XDG_CACHE_HOME, value: /data/cache }
      volumeMounts: [{ name: data, mountPath: /data }, { name: tls, mountPath: /tls, readOnly: true }]
  volumes:
    - { name: data, emptyDir: {} }
    - {{ include "nemcon.tlsVolume" (include "nemcon.adminSecret" .) | indent 6 | trim }}
