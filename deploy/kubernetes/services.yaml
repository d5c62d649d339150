# Two enlisted Node services, beside the chart's release nemcon in the namespace shop. Put your own images and commands here.
# The order service begins the transactions, and so has a certificate for nemcon.
apiVersion: apps/v1
kind: Deployment
metadata: { name: orders }
spec:
  replicas: 2
  selector: { matchLabels: { app.kubernetes.io/name: orders } }
  template:
    metadata: { labels: { app.kubernetes.io/name: orders } }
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
          labelSelector: { matchLabels: { app.kubernetes.io/name: orders } }
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: orders } }
      containers:
        - name: orders
          image: nemcon
          command: [node, /opt/nemcon/node_modules/nemcon/deploy/order-service.mjs]
          env:
            - { name: DATABASE_URL, valueFrom: { secretKeyRef: { name: orders-database, key: url } } }
            - { name: LISTEN, value: "0.0.0.0:3000" }
            - { name: STOCK_URL, value: "http://stock.shop.svc:3000" }
            - { name: NEMCON_COORDINATORS, value: "nemcon.shop.svc:7410" }
            - { name: NEMCON_TLS_CERTIFICATE, value: /tls/tls.crt }
            - { name: NEMCON_TLS_KEY, value: /tls/tls.key }
            - { name: NEMCON_TLS_AUTHORITY, value: /tls/ca.crt }
          ports: [{ name: http, containerPort: 3000 }]
          readinessProbe: { httpGet: { port: http, path: /readyz }, periodSeconds: 2, timeoutSeconds: 2 }
          # The Service sends new connections for a moment after a pod's deletion.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources: { requests: { cpu: 100m, memory: 128Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: tls, mountPath: /tls, readOnly: true }]
      volumes: [{ name: tls, secret: { secretName: nemcon-shop-tls } }]
---
apiVersion: v1
kind: Service
metadata: { name: orders }
spec:
  selector: { app.kubernetes.io/name: orders }
  ports: [{ name: http, port: 3000, targetPort: http }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: orders }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: orders } }
---
# The stock service joins through its database, and needs no connection to nemcon.
apiVersion: apps/v1
kind: Deployment
metadata: { name: stock }
spec:
  replicas: 2
  selector: { matchLabels: { app.kubernetes.io/name: stock } }
  template:
    metadata: { labels: { app.kubernetes.io/name: stock } }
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
          labelSelector: { matchLabels: { app.kubernetes.io/name: stock } }
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: stock } }
      containers:
        - name: stock
          image: nemcon
          command: [node, /opt/nemcon/node_modules/nemcon/deploy/stock-service.mjs]
          env:
            - { name: DATABASE_URL, valueFrom: { secretKeyRef: { name: stock-database, key: url } } }
            - { name: LISTEN, value: "0.0.0.0:3000" }
          ports: [{ name: http, containerPort: 3000 }]
          readinessProbe: { httpGet: { port: http, path: /readyz }, periodSeconds: 2, timeoutSeconds: 2 }
          # The Service sends new connections for a moment after a pod's deletion.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources: { requests: { cpu: 100m, memory: 128Mi } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
---
apiVersion: v1
kind: Service
metadata: { name: stock }
spec:
  selector: { app.kubernetes.io/name: stock }
  ports: [{ name: http, port: 3000, targetPort: http }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: stock }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: stock } }
