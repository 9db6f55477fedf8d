# One pod of everything, PostgreSQL included: for kind, minikube or k3s.
namespace: apus
bases: [../base]
resources: [postgres.yaml]
patchesStrategicMerge: [settings.yaml, control-plane.yaml]
