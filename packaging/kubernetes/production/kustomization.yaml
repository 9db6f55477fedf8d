# For three nodes or more, and a PostgreSQL of your own.
namespace: apus
resources: [../base, autoscalers.yaml, disruption-budgets.yaml]
patches: [{path: control-plane.yaml}, {path: owners.yaml}]
images: [{name: apus, newName: registry.example/apus}]
