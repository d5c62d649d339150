# Three acceptors, with which transactions run under Paxos Commit. Name this component in ../kustomization.yaml. In that
# folder, after its own commands:
#
#   nemcon certificates --directory certs --acceptors acceptor-0,acceptor-1,acceptor-2
#   kubectl --namespace nemcon create secret generic acceptors-tls --from-file=certs/authority.pem \
#     --from-file=certs/acceptor-0.pem --from-file=certs/acceptor-0.key \
#     --from-file=certs/acceptor-1.pem --from-file=certs/acceptor-1.key \
#     --from-file=certs/acceptor-2.pem --from-file=certs/acceptor-2.key
#   kubectl apply --kustomize .
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [acceptors.yaml]
patches:
  - target: { kind: Deployment, name: coordinators }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: NEMCON_ACCEPTORS
          value: "acceptor-0@acceptor-0.acceptors.nemcon.svc:7450,\
            acceptor-1@acceptor-1.acceptors.nemcon.svc:7450,\
            acceptor-2@acceptor-2.acceptors.nemcon.svc:7450"
