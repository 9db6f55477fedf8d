bases: [../templates/stored]
nameSuffix: -user
commonLabels: {app.kubernetes.io/component: user}
