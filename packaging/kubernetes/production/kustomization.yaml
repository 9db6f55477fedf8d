# For three nodes or more, and a PostgreSQL of your own.
namespace: apus
bases: [../base]
resources: [autoscalers.yaml, disruption-budgets.yaml]
patchesStrategicMerge: [control-plane.yaml]
images: [{name: apus, newName: registry.example/apus}]
