# All coordinators are active, and any of them answers for any transaction (docs/operate/deployment.md#replicas).
apiVersion: apps/v1
kind: Deployment
metadata: { name: coordinators }
spec:
  replicas: 3
  selector: { matchLabels: { app.kubernetes.io/name: nemcon-coordinator } }
  template:
    metadata: { labels: { app.kubernetes.io/name: nemcon-coordinator } }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        # The image's user "node".
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon-coordinator } }
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon-coordinator } }
      containers:
        - name: coordinator
          image: nemcon
          # With IPv6, write [::]:7410 and [$(POD_IP)]:7410.
          args: [coordinator, --listen, "0.0.0.0:7410", --address, "$(POD_IP):7410", --directory, /data/journal]
          env:
            # This is --journal. As a variable, its password is in no list of processes.
            - { name: NEMCON_JOURNAL, valueFrom: { secretKeyRef: { name: journal, key: url } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            # Kubernetes copies this label from the node since 1.35. Before that the zone is empty.
            - name: NEMCON_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: NEMCON_TLS_CERTIFICATE, value: /tls/tls.crt }
            - { name: NEMCON_TLS_KEY, value: /tls/tls.key }
            - { name: NEMCON_TLS_AUTHORITY, value: /tls/ca.crt }
            # The kubelet has no certificate, so its probes need a port without TLS.
            - { name: NEMCON_PROBES, value: "0.0.0.0:7409" }
            - { name: XDG_CACHE_HOME, value: /data/cache }
          ports: [{ name: nemcon, containerPort: 7410 }, { name: probes, containerPort: 7409 }]
          startupProbe: { httpGet: { port: probes, path: /livez }, periodSeconds: 2, failureThreshold: 150 }
          # The replay of a large journal holds the process up.
          livenessProbe: { httpGet: { port: probes, path: /livez }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { port: probes, path: /readyz }, periodSeconds: 2, timeoutSeconds: 2 }
          # The Service sends new connections for a moment after a pod's deletion.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources: { requests: { cpu: 250m, memory: 256Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tls, secret: { secretName: coordinator-tls } }
---
apiVersion: v1
kind: Service
metadata: { name: coordinators }
spec:
  selector: { app.kubernetes.io/name: nemcon-coordinator }
  # A service mesh must pass the bytes on as they are.
  ports: [{ name: tcp-nemcon, port: 7410, targetPort: nemcon, appProtocol: tcp }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: coordinators }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: nemcon-coordinator } }
