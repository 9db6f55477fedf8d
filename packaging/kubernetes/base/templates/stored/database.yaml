apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  template:
    spec:
      containers:
        - name: shop
          env: [{name: DATABASE_URL, valueFrom: {secretKeyRef: {name: shop-database, key: url}}}]
