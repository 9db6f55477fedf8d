apiVersion: v1
kind: Service
metadata: {name: shop-mail}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: mail}
  ports: [{name: http, port: 8080}]
---
# Unlike the other parts, mail has state: its log, in a directory named after the pod, and the mails.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop-mail, annotations: {apus/most-replicas: "1"}}
spec:
  serviceName: shop-mail
  # Without SMTP_URL, mails are files on this volume, which a second pod could not erase. While the pod is down, events wait.
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: mail}}
  minReadySeconds: 2
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: mail}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: shop
          image: apus
          imagePullPolicy: IfNotPresent
          command: [shop, run]
          envFrom: [{configMapRef: {name: settings}}]
          env:
            - {name: APUS_COMPONENTS, value: mail}
            - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: shop-database, key: url}}}
            - {name: APUS_SECRET, valueFrom: {secretKeyRef: {name: shop-secret, key: secret}}}
            - {name: APUS_METRICS_TOKEN, valueFrom: {secretKeyRef: {name: shop-metrics, key: token, optional: true}}}
            - {name: SHOP_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: APUS_INTERNAL_HOST, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: SHOP_INTERNAL_PORT, value: "8080"}
            - {name: APUS_DATA, value: /var/lib/apus}
          ports: [{name: http, containerPort: 8080}]
          startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 1, timeoutSeconds: 3, failureThreshold: 120}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 3, failureThreshold: 3}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}
          resources: {requests: {cpu: 100m, memory: 96Mi}, limits: {memory: 768Mi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /var/lib/apus}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
