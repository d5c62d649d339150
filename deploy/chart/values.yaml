# docs/operate/kubernetes.md and README.md have every command.

# The image of deploy/Dockerfile, with its tag.
image: ""
imagePullSecrets: []

# For each participant, the Secret with its database's address, as in `orders: orders-database`.
# A participant's name has lower-case letters, digits and dashes, and need not be the name of its database.
databases: {}
# The Secret with the address of the PostgreSQL database that keeps the journals. No other release may use that database.
journal: journal-database
# The key of the address in those Secrets. CloudNativePG's Secrets have it under `uri`.
urlKey: url
# A Secret with the authority of PostgreSQL's certificate. With one, nemcon demands TLS and checks the server's name.
databaseAuthority: { secret: "", key: ca.crt }
# PGSSLMODE without such a Secret: verify-full for a public authority, or disable. An address may also say it itself.
databaseSslMode: ""

certificates:
  # nemcon: a Job runs `nemcon certificates`. cert-manager: the issuer below signs them. secret: you bring the Secrets.
  source: nemcon
  # Each caller gets the Secret RELEASE-CALLER-tls. The caller admin always exists, for `helm test` and Prometheus.
  # The names authority, serve and acceptor-… are taken. A caller that an upgrade leaves out loses its Secret.
  callers: []
  # Further names and IP addresses to which clients connect, besides those of the Service.
  hosts: []
  days: 365
  # When the source nemcon renews all certificates, under the same authority.
  renewSchedule: "17 3 1 * *"
  # For the source cert-manager, as in { name: shop, kind: Issuer }. It has to put its authority into ca.crt.
  issuerRef: {}
  # For the source secret: the Secrets of the servers and of the caller admin, each with tls.crt, tls.key and ca.crt.
  # An acceptor then needs such a Secret with the name RELEASE-ACCEPTOR-tls.
  serverSecret: ""
  adminSecret: ""

# With 3 or 5 names that begin with acceptor-, transactions run under Paxos Commit. Keep their order, and never use a name again.
acceptors:
  names: []
  # Only for `helm template`, as under Argo CD: the names that run before this change.
  running: []
  # Each acceptor's persistent volume. The default class is the cluster's.
  storage: 1Gi
  storageClass: ""

# With one pod, an eviction stops all transactions until the next pod is ready.
replicas: 2
# For the servers, the Jobs and the test.
resources: { requests: { cpu: 500m, memory: 384Mi } }
# Further flags of `nemcon serve`, and further variables in the form of a container's `env`.
extraArgs: []
extraEnv: []
nodeSelector: {}
tolerations: []
# In a cluster whose pods have only IPv6 addresses.
ipv6: false

# These two need the Prometheus operator, which may select them by these labels.
monitoring:
  podMonitor: false
  # The alert rules, by --set-file monitoring.rules=docs/prometheus-rules.yaml.
  rules: ""
  labels: {}
