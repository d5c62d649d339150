# Acceptors keep their disks. One that has lost its volume must be replaced under a new name (docs/operate/recovery.md).
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: acceptor }
spec:
  # The coordinators name each acceptor, so more replicas alone add none.
  replicas: 3
  serviceName: acceptors
  podManagementPolicy: Parallel
  selector: { matchLabels: { app.kubernetes.io/name: nemcon-acceptor } }
  template:
    metadata: { labels: { app.kubernetes.io/name: nemcon-acceptor } }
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
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon-acceptor } }
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon-acceptor } }
      containers:
        - name: acceptor
          image: nemcon
          args: [acceptor, --node, $(POD_NAME), --listen, "0.0.0.0:7450", --directory, /data/journal]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            # The pods of a StatefulSet mount the same Secret, so each can read the keys of all three.
            - { name: NEMCON_TLS_CERTIFICATE, value: /tls/$(POD_NAME).pem }
            - { name: NEMCON_TLS_KEY, value: /tls/$(POD_NAME).key }
            - { name: NEMCON_TLS_AUTHORITY, value: /tls/authority.pem }
            # The kubelet has no certificate, so its probes need a port without TLS.
            - { name: NEMCON_PROBES, value: "0.0.0.0:7409" }
            - { name: XDG_CACHE_HOME, value: /data/cache }
          ports: [{ name: nemcon, containerPort: 7450 }, { name: probes, containerPort: 7409 }]
          startupProbe: { httpGet: { port: probes, path: /livez }, periodSeconds: 2, failureThreshold: 150 }
          # The replay of a large journal holds the process up.
          livenessProbe: { httpGet: { port: probes, path: /livez }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { port: probes, path: /readyz }, periodSeconds: 2, timeoutSeconds: 2 }
          resources: { requests: { cpu: 250m, memory: 256Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes: [{ name: tls, secret: { secretName: acceptors-tls } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Service
metadata: { name: acceptors }
spec:
  clusterIP: None
  # An acceptor that is not ready waits for a peer, which has to find it.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: nemcon-acceptor }
  ports: [{ name: tcp-nemcon, port: 7450, targetPort: nemcon, appProtocol: tcp }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: acceptors }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: nemcon-acceptor } }
