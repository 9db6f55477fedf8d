# The template for one part of the shop, which the label `component` selects.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: shop}}
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  # A pod passes its probes a moment before the others have seen it in the registry.
  minReadySeconds: 2
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: shop}}
      containers:
        - name: shop
          image: apus
          imagePullPolicy: IfNotPresent
          command: [shop, run]
          envFrom: [{configMapRef: {name: settings}}]
          env:
            - {name: APUS_COMPONENTS, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app.kubernetes.io/component']"}}}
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
      volumes: [{name: data, emptyDir: {}}]
