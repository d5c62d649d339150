# The tutorial's two services, and two pods of nemcon behind one Service (docs/operate/production.md). For Kubernetes 1.30
# or later. Push the image of ../../Dockerfile, and name it under `images`. $PG is a postgres://… address without a database,
# of a server with max_prepared_transactions above 0. In this folder:
#
#   psql "$PG" --file ../../services.sql
#   nemcon certificates --directory certs --serve orders,stock --hosts nemcon.shop.svc --callers shop,admin
#   kubectl create namespace shop
#   for name in serve shop; do
#     kubectl --namespace shop create secret generic $name-tls \
#       --from-file=tls.crt=certs/$name.pem --from-file=tls.key=certs/$name.key --from-file=ca.crt=certs/authority.pem
#   done
#   for name in journal orders stock; do
#     kubectl --namespace shop create secret generic $name-database --from-literal=url="$PG/$name"
#   done
#   kubectl apply --kustomize .
#
# POST http://orders.shop.svc:3000/orders/order-1/2 then places an order.
# Keep certs/authority.key out of the cluster and of version control: it can sign any name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The addresses in the manifests and certificates contain it.
namespace: shop
resources: [nemcon.yaml, orders.yaml, stock.yaml]
images:
  - { name: nemcon, newName: registry.example.com/nemcon, newTag: latest }
