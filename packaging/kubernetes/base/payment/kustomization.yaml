bases: [../templates/keyed]
nameSuffix: -payment
commonLabels: {app.kubernetes.io/component: payment}
