bases: [../templates/part]
nameSuffix: -dashboard
commonLabels: {app.kubernetes.io/component: dashboard}
