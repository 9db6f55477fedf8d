bases: [../templates/stored]
nameSuffix: -cart
commonLabels: {app.kubernetes.io/component: cart}
