#!/usr/bin/env bash
# The first process of a private machine (.ci/machine): a Kubernetes of one node, with the programs of /share/bin and the
# images of /share/images. All its addresses are reserved for documentation. It makes /run/ready when pods can start.
set -euo pipefail
[ $$ -eq 1 ] && [ "${container:-}" = nemcon ] || { echo "This runs only in a private machine." >&2 && exit 64; }
export PATH=/share/bin:$PATH
NODE=192.0.2.1 PODS=198.51.100.0/24 SERVICES=203.0.113.0/24
mkdir -p /root/.kube /var/lib/cluster /etc/cni/net.d && cd /var/lib/cluster
daemon() { "$@" &>"/var/log/$1.log" & }
await() { until "$@" &>/dev/null; do sleep 1; done; }

make_network() {
  ip link add node type bridge && ip address add $NODE/24 dev node && ip link set node up
  ip route add $SERVICES dev node
  sysctl --quiet net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
  printf '%s\n' "nameserver $NODE" "search cluster.local" "options ndots:5" >/etc/resolv.conf
  cat >/etc/cni/net.d/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [
  { "type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": { "type": "host-local", "subnet": "$PODS" } } ] }
END
}

# The kubelet stops unless these settings have its values. Plain files cover them, so the host keeps its own.
cover_kernel_settings() {
  local setting file
  for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
    kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file" && mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16) && echo "$token,admin,admin,system:masters" >tokens
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext "subjectAltName=IP:$NODE,IP:${SERVICES%0/*}1" \
    -keyout api.key -out api.crt 2>/dev/null
  kubectl config set-cluster private --server "https://$NODE:6443" --certificate-authority api.crt --embed-certs
  kubectl config set-credentials admin --token "$token"
  kubectl config set-context private --cluster private --user admin && kubectl config use-context private
  # Its data lies in memory, and it is patient, since the host may be busy.
  daemon etcd --data-dir /run/etcd --heartbeat-interval 1000 --election-timeout 5000
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $NODE --service-cluster-ip-range $SERVICES \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
    --service-account-issuer private --service-account-key-file api.key --service-account-signing-key-file api.key \
    --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false
  await kubectl get --raw /readyz
  local common=(--kubeconfig /root/.kube/config --leader-elect=false --secure-port 0)
  # A test pauses the only kubelet, and the node's other pods have to stay in their Services meanwhile.
  daemon kube-controller-manager "${common[@]}" --root-ca-file api.crt --service-account-private-key-file api.key \
    --node-monitor-grace-period 10m
  daemon kube-scheduler "${common[@]}"
}

# Without CAP_SYS_RESOURCE no process may lower its OOM score.
start_node() {
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni.bin_dir = "/share/bin"
END
  # The disk is the host's, and a collected image could not be pulled again.
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
failSwapOn: false
oomScoreAdj: 0
clusterDNS: [$NODE]
clusterDomain: cluster.local
resolvConf: ""
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 1Mi }
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
END
  cat >Corefile <<END
cluster.local {
  bind $NODE
  kubernetes {
    kubeconfig /root/.kube/config private
  }
}
. {
  bind $NODE
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
  daemon containerd --config containerd.toml
  await ctr version
  for archive in /share/images/*.tar; do ctr --namespace k8s.io images import "$archive"; done
  daemon kubelet --kubeconfig /root/.kube/config --config kubelet.yaml --node-ip $NODE
  daemon kube-proxy --kubeconfig /root/.kube/config --cluster-cidr $PODS --oom-score-adj 0 --conntrack-max-per-core 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
  daemon coredns -conf Corefile
  await kubectl wait --for condition=Ready node/machine
}

make_network
cover_kernel_settings
start_control_plane
start_node
touch /run/ready
# The first process has to collect orphans.
while true; do sleep 3600 & wait $!; done
