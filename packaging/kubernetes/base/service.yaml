# Plain HTTP: put an ingress with TLS in front.
apiVersion: v1
kind: Service
metadata: {name: gateway}
spec:
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: gateway}
  ports: [{name: http, port: 80, targetPort: http}]
