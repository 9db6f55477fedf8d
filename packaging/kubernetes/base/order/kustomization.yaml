bases: [../templates/keyed]
nameSuffix: -order
commonLabels: {app.kubernetes.io/component: order}
