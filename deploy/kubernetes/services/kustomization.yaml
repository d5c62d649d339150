# The tutorial's two services, and two pods of nemcon behind one Service, for those who don't use the chart. For Kubernetes
# 1.30 or later. Push the image of ../../Dockerfile, and name it under `images`. Step 1 of docs/operate/kubernetes.md makes
# the namespace shop, and the databases with their roles and Secrets. Add the variable PGSSLMODE to nemcon.yaml, as
# verify-full or disable. Then, in this folder:
#
#   nemcon certificates --directory certs --serve orders,stock --hosts nemcon.shop.svc --callers shop,admin
#   for name in serve shop; do
#     kubectl --namespace shop create secret generic $name-tls \
#       --from-file=tls.crt=certs/$name.pem --from-file=tls.key=certs/$name.key --from-file=ca.crt=certs/authority.pem
#   done
#   kubectl apply --kustomize .
#
# Create the tables of ../../services.sql, each as its service's role.
# POST http://orders.shop.svc:3000/orders/order-1/2 then places an order.
# Keep certs/authority.key out of the cluster and of version control: it can sign any name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The addresses in the manifests and certificates contain it.
namespace: shop
resources: [nemcon.yaml, orders.yaml, stock.yaml]
images:
  - { name: nemcon, newName: registry.example.com/nemcon, newTag: latest }
