apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  template:
    spec:
      containers:
        - name: shop
          env: [{name: SHOP_DATABASE, valueFrom: {secretKeyRef: {name: shop-database, key: url}}}]
