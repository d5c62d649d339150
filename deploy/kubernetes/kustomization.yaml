# Coordinators, and an application with its participant, as replicas without disks. For Kubernetes 1.30 or later.
# Push the image of ../Dockerfile, and name it under `images`. $JOURNAL_URL and $ORDERS_URL are postgres://… addresses of
# two databases, each with its sslmode; the server of the second needs max_prepared_transactions above 0. In this folder:
#
#   psql "$ORDERS_URL" -c "CREATE TABLE orders (id uuid PRIMARY KEY)"
#   nemcon certificates --directory certs --coordinators coordinator@coordinators.nemcon.svc --participants orders
#   kubectl create namespace nemcon
#   for name in coordinator orders; do
#     kubectl --namespace nemcon create secret generic $name-tls \
#       --from-file=tls.crt=certs/$name.pem --from-file=tls.key=certs/$name.key --from-file=ca.crt=certs/authority.pem
#   done
#   kubectl --namespace nemcon create secret generic journal --from-literal=url="$JOURNAL_URL"
#   kubectl --namespace nemcon create secret generic orders-database --from-literal=url="$ORDERS_URL"
#   kubectl apply --kustomize .
#
# Keep certs/authority.key out of the cluster and of version control: it can sign any name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The addresses in the manifests and certificates contain it.
namespace: nemcon
resources: [coordinators.yaml, orders.yaml]
# For Paxos Commit, see acceptors/kustomization.yaml.
# components: [acceptors]
images:
  - { name: nemcon, newName: registry.example.com/nemcon, newTag: latest }
