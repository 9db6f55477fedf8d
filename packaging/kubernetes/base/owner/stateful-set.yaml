apiVersion: v1
kind: Service
metadata: {name: shop-owner}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: owner}
  ports: [{name: http, port: 8080}]
---
# The partitions are in PostgreSQL, and spread over these pods. A pod's volume holds its event log and its mails.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop-owner}
spec:
  serviceName: shop-owner
  # There is no autoscaler, because pods beyond the number of partitions only stand by.
  replicas: 1
  podManagementPolicy: Parallel
  selector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: owner}}
  # A new pod takes its share of the partitions in this time, before a rollout stops the next one.
  minReadySeconds: 5
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: owner}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A process needs up to 30 seconds to drain its partitions and release their leases.
      terminationGracePeriodSeconds: 45
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: owner}}
      containers:
        - name: shop
          image: apus
          imagePullPolicy: IfNotPresent
          command: [shop, run]
          envFrom: [{configMapRef: {name: settings}}]
          env:
            - {name: APUS_COMPONENTS, value: "cart,inventory,payment,order,mail"}
            - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: shop-database, key: url}}}
            - {name: SHOP_KEYS, value: /run/keys}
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
          resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 2Gi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /var/lib/apus}, {name: keys, mountPath: /run/keys, readOnly: true}]
      volumes: [{name: keys, secret: {secretName: shop-keys}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
