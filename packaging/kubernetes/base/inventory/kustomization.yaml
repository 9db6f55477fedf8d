bases: [../templates/stored]
nameSuffix: -inventory
commonLabels: {app.kubernetes.io/component: inventory}
