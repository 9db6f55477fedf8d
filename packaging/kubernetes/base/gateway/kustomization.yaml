bases: [../templates/part]
nameSuffix: -gateway
commonLabels: {app.kubernetes.io/component: gateway}
patchesStrategicMerge: [front.yaml]
