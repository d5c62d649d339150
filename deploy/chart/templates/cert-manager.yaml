{{- if eq .Values.certificates.source "cert-manager" }}
{{- $_ := required "The source cert-manager needs certificates.issuerRef.name." .Values.certificates.issuerRef.name }}
{{- $names := list }}
{{- $addresses := list "127.0.0.1" }}
{{- range splitList "," (include "nemcon.hosts" .) }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
{{- range concat (list "serve") (splitList "," (include "nemcon.callers" .)) .Values.acceptors.names }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: {{ $.Release.Name }}-{{ . }}, labels: {{ include "nemcon.labels" $ }} }
spec:
  secretName: {{ $.Release.Name }}-{{ . }}-tls
  commonName: {{ quote . }}
  duration: {{ mul $.Values.certificates.days 24 }}h
  issuerRef: {{ toJson $.Values.certificates.issuerRef }}
  privateKey: { algorithm: ECDSA, rotationPolicy: Always }
  {{- if eq . "serve" }}
  usages: [digital signature, server auth, client auth]
  dnsNames: {{ toJson $names }}
  ipAddresses: {{ toJson $addresses }}
  uris:
    - role://nemcon/coordinator/coordinator
    {{- range $name, $_ := $.Values.databases }}
    - role://nemcon/participant/{{ $name }}
    {{- end }}
  {{- else if has . $.Values.acceptors.names }}
  usages: [digital signature, server auth, client auth]
  dnsNames: [{{ include "nemcon.acceptorHost" $ }}]
  uris: [role://nemcon/acceptor/{{ . }}]
  {{- else }}
  usages: [digital signature, client auth]
  {{- end }}
{{- end }}
{{- end }}
