# The production overlay with partitions: one StatefulSet replaces cart, inventory, payment, order and mail.
namespace: apus
bases: [../production]
resources: [owners.yaml]
patchesStrategicMerge: [replaced.yaml]
images: [{name: apus, newName: registry.example/apus}]
