# Each pod runs a coordinator and a replica of both participants, and takes over if the other pod is lost.
apiVersion: apps/v1
kind: Deployment
metadata: { name: nemcon }
spec:
  replicas: 2
  # A pod with a wrong Secret never gets ready, and so replaces no running pod.
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  selector: { matchLabels: { app.kubernetes.io/name: nemcon } }
  template:
    metadata: { labels: { app.kubernetes.io/name: nemcon } }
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
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon } }
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: nemcon } }
      containers:
        - name: nemcon
          image: nemcon
          args:
            - serve
            # nemcon replaces these variables itself, so their passwords are in no list of processes.
            - orders=${ORDERS_URL}
            - stock=${STOCK_URL}
            # With IPv6, write [::]:7410 and [$(POD_IP)]:7410.
            - --listen=0.0.0.0:7410
            - --address=$(POD_IP):7410
            - --directory=/data/journals
          env:
            - { name: ORDERS_URL, valueFrom: { secretKeyRef: { name: orders-database, key: url } } }
            - { name: STOCK_URL, valueFrom: { secretKeyRef: { name: stock-database, key: url } } }
            - { name: NEMCON_JOURNAL, valueFrom: { secretKeyRef: { name: journal-database, key: url } } }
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
          resources: { requests: { cpu: 500m, memory: 384Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tls, secret: { secretName: serve-tls } }
---
apiVersion: v1
kind: Service
metadata: { name: nemcon }
spec:
  selector: { app.kubernetes.io/name: nemcon }
  # A service mesh must pass the bytes on as they are.
  ports: [{ name: tcp-nemcon, port: 7410, targetPort: nemcon, appProtocol: tcp }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: nemcon }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: nemcon } }
