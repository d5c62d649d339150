{{- /* `helm template` sees no cluster, so there the values have to say which acceptors run. */}}
{{- $running := .Values.acceptors.running }}
{{- $areReady := true }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "nemcon.acceptorSet" .) }}
{{- $running = (first .spec.template.spec.containers).args }}
{{- $areReady = ge (int (dig "status" "readyReplicas" 0 .)) (len $running) }}
{{- end }}
{{- /* Without a majority of its acceptors, a transaction in flight would keep its locks. */}}
{{- if $running }}
{{- $kept := 0 }}
{{- range $index, $name := $.Values.acceptors.names }}
{{- if and (lt $index (len $running)) (eq $name (index $running $index)) }}{{ $kept = add1 $kept }}{{ end }}
{{- end }}
{{- if le (mul 2 $kept) (len $running) }}
{{- fail (printf "Keep most of the acceptors %s in their places, since transactions in flight need them. To remove them, follow Paxos Commit in the chart's README." (join "," $running)) }}
{{- end }}
{{- end }}
{{- if .Values.acceptors.names }}
{{- $name := include "nemcon.acceptorSet" . }}
{{- $selector := include "nemcon.acceptorSelector" . }}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 }}
# Pod i runs the acceptor with the i-th name. Its folder has that name, so a new name begins with an empty journal.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ $name }}, labels: {{ include "nemcon.labels" . }} }
spec:
  replicas: {{ len .Values.acceptors.names }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  # A rolling update begins with the last pod, also while another one is lost, and would then take the majority away.
  updateStrategy: { type: {{ ternary "RollingUpdate" "OnDelete" (and $areReady (eq (toJson $running) (toJson .Values.acceptors.names))) }} }
  selector: { matchLabels: {{ $selector }} }
  template:
    metadata: { labels: {{ $selector }} }
    spec:
      automountServiceAccountToken: false
      {{- include "nemcon.pod" . | nindent 6 }}
      {{- include "nemcon.spread" $selector | nindent 6 }}
      containers:
        - name: acceptor
          {{- include "nemcon.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - >-
              shift "${POD_NAME##*-}" && exec nemcon acceptor --node "$1" --directory "/data/$1" --listen "{{ $any }}:7410"
              --tls-certificate "/tls/$1/tls.crt" --tls-key "/tls/$1/tls.key" --tls-authority "/tls/$1/ca.crt"
            - sh
          args: {{ toJson .Values.acceptors.names }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NEMCON_PROBES, value: "{{ $any }}:7409" }
            - { name: XDG_CACHE_HOME, value: /data/cache }
          {{- include "nemcon.probes" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- range .Values.acceptors.names }}
            - { name: {{ . }}, mountPath: /tls/{{ . }}, readOnly: true }
            {{- end }}
      volumes:
        {{- range .Values.acceptors.names }}
        - name: {{ . }}
          {{- include "nemcon.tlsSecret" (printf "%s-%s-tls" $.Release.Name .) | nindent 10 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ quote .Values.acceptors.storage }} } }
        {{- with .Values.acceptors.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, labels: {{ include "nemcon.labels" . }} }
spec:
  clusterIP: None
  # An acceptor that is not ready waits for a peer, which has to find it.
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports: [{ name: tcp-nemcon, port: 7410, targetPort: nemcon, appProtocol: tcp }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: {{ $name }}, labels: {{ include "nemcon.labels" . }} }
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ $selector }} }
{{- end }}
