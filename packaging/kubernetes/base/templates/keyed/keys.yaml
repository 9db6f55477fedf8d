apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  template:
    spec:
      containers:
        - name: shop
          env: [{name: SHOP_KEYS, value: /run/keys}]
          volumeMounts: [{name: keys, mountPath: /run/keys, readOnly: true}]
      volumes: [{name: keys, secret: {secretName: shop-keys}}]
