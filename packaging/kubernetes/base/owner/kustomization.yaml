resources: [stateful-set.yaml]
