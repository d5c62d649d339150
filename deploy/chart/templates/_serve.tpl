{{/* The container of `nemcon serve`, for the servers and for a restore, which adds `moreArgs`. */}}
{{- define "nemcon.serve" -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
{{ include "nemcon.container" . }}
args:
  - serve
  # nemcon replaces these variables itself, so their passwords are in no list of processes.
  {{- range $name, $_ := .Values.databases }}
  - {{ $name }}=${ {{- $name | upper | replace "-" "_" }}_URL}
  {{- end }}
  - --listen={{ $any }}:7410
  - --address={{ ternary "[$(POD_IP)]" "$(POD_IP)" .Values.ipv6 }}:7410
  - --directory=/data/journals
  {{- $acceptors := list }}
  {{- range $index, $name := .Values.acceptors.names }}
  {{- $pod := printf "%s-%d" (include "nemcon.acceptorSet" $) $index }}
  {{- $acceptors = append $acceptors (printf "%s@%s.%s:7410" $name $pod (include "nemcon.acceptorHost" $)) }}
  {{- end }}
  {{- with $acceptors }}
  - --acceptors={{ join "," . }}
  {{- end }}
  {{- range concat .Values.extraArgs (.moreArgs | default list) }}
  - {{ quote . }}
  {{- end }}
env:
  {{- range $name, $secret := .Values.databases }}
  - name: {{ $name | upper | replace "-" "_" }}_URL
    valueFrom: { secretKeyRef: { name: {{ quote $secret }}, key: {{ quote $.Values.urlKey }} } }
  {{- end }}
  - name: NEMCON_JOURNAL
    valueFrom: { secretKeyRef: { name: {{ quote .Values.journal }}, key: {{ quote .Values.urlKey }} } }
  - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
  # Kubernetes copies this label from the node since 1.35. Before that the zone is empty.
  - name: NEMCON_ZONE
    valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
  {{- include "nemcon.tlsVariables" . | nindent 2 }}
  # The kubelet has no certificate, so its probes need a port without TLS.
  - { name: NEMCON_PROBES, value: "{{ $any }}:7409" }
  - { name: XDG_CACHE_HOME, value: /data/cache }
  {{- if .Values.databaseAuthority.secret }}
  - { name: PGSSLMODE, value: verify-full }
  - { name: PGSSLROOTCERT, value: /database/ca.crt }
  {{- else if .Values.databaseSslMode }}
  - { name: PGSSLMODE, value: {{ .Values.databaseSslMode }} }
  {{- end }}
  {{- range .Values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
volumeMounts:
  - { name: data, mountPath: /data }
  - { name: tls, mountPath: /tls, readOnly: true }
  {{- if .Values.databaseAuthority.secret }}
  - { name: database, mountPath: /database, readOnly: true }
  {{- end }}
{{- end }}

{{- define "nemcon.serveVolumes" -}}
volumes:
  - { name: data, emptyDir: {} }
  - {{ include "nemcon.tlsVolume" (include "nemcon.serverSecret" .) | indent 4 | trim }}
  {{- with .Values.databaseAuthority }}
  {{- if .secret }}
  - name: database
    secret: { secretName: {{ quote .secret }}, items: [{ key: {{ quote .key }}, path: ca.crt }] }
  {{- end }}
  {{- end }}
{{- end }}
