bases: [../templates/stored]
nameSuffix: -auth
commonLabels: {app.kubernetes.io/component: auth}
