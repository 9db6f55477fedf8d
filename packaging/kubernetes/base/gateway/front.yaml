apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  template:
    spec:
      containers:
        - name: shop
          env: [{name: APUS_HOST, value: 0.0.0.0}]
          # Its callers come through a Service, which takes some seconds to forget a pod.
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
