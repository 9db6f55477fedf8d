/// Generates a StatefulSet or a Deployment for the whole application, or a Deployment for each component.
struct KubernetesManifest {
    /// Kubernetes appends a hash of 11 characters to the name of a StatefulSet, in a label of at most 63.
    static let maxNameLength: Int = 52
    /// The time for which a terminating pod keeps serving, until the nodes have removed it from its Service.
    private static let drainSeconds: Int = 5

    let plan: ManifestPlan

    private var appName: String { ManifestText.quoted(plan.app.name) }
    private var appLabel: String { "app.kubernetes.io/name: \(appName)" }

    func file() throws -> ManifestFile {
        let names = plan.workloads.map(\.name) + [plan.proxy?.name].compactMap(\.self)
        if let name = names.first(where: { $0.count > Self.maxNameLength }) {
            throw AppError.invalid(
                "The name \(name) is too long for Kubernetes. The limit is \(Self.maxNameLength) characters.")
        }
        let objects: [String] = plan.settings.processes ? separateProcesses : singleProcess
        return ManifestFile(name: "\(plan.app.name).yaml", text: objects.joined(separator: "\n---\n"))
    }

    private var components: [String] {
        let scratch: [String] = plan.settings.stateless ? [] : ["tmp", "data"]
        return plan.workloads.map { deployment($0.name, container: container($0), scratch: scratch) }
    }

    private var singleProcess: [String] {
        entry(plan.app.name) + (plan.settings.stateless ? [peerPolicy] + components : plan.workloads.map(statefulSet))
    }

    private var separateProcesses: [String] {
        guard let proxy = plan.proxy else { return [peerPolicy] + components }
        let proxyContainer = """
            image: \(ManifestProxy.image)
            command: \(ManifestText.list(ManifestProxy.command))
            env:
              - name: \(ManifestProxy.variable)
                value: |
                  \(ManifestText.lines([ManifestText.unexpanded(proxy.configuration { "\($0.name):\(plan.settings.port)" })], indent: 6))
            volumeMounts: [{name: tmp, mountPath: /tmp}]
            """
        // The proxy comes last, because it resolves the names of the Services when it starts.
        return [peerPolicy] + entry(proxy.name) + proxy.backends.map { service($0.name, for: $0.name) } + components
            + [deployment(proxy.name, container: proxyContainer, scratch: ["tmp"])]
    }

    private func labels(_ workload: String) -> String {
        "{\(appLabel), app.kubernetes.io/component: \(ManifestText.quoted(workload))}"
    }

    private func header(_ version: String, _ kind: String, _ name: String, more: String = "") -> String {
        """
        apiVersion: \(version)
        kind: \(kind)
        metadata: {name: \(ManifestText.quoted(name)), labels: {\(appLabel)}\(more)}
        """
    }

    /// Returns the objects that make the HTTP port of a workload the application's public port.
    private func entry(_ workload: String) -> [String] {
        let policy = """
            \(header("networking.k8s.io/v1", "NetworkPolicy", plan.app.name))
            spec:
              podSelector: {matchLabels: \(labels(workload))}
              ingress: [{ports: [{port: \(ManifestPlan.containerPort)}]}]
            """
        return [policy, service(plan.app.name, for: workload)]
    }

    private var peerPolicy: String {
        """
        # The private ports require the application's secret. This policy also keeps other pods from connecting to them.
        \(header("networking.k8s.io/v1", "NetworkPolicy", "\(plan.app.name)-peers"))
        spec:
          podSelector: {matchLabels: {\(appLabel)}}
          ingress:
            - from:
                - podSelector:
                    matchLabels: {\(appLabel)}
                    matchExpressions:
                      - {key: app.kubernetes.io/component, operator: In, values: \(ManifestText.list(plan.workloads.map(\.name)))}
            - from:
                - podSelector: {matchLabels: {\(appLabel)}}
                - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
              ports: [{port: \(ManifestPlan.containerPort)}]
        """
    }

    private func service(_ name: String, for workload: String) -> String {
        """
        \(header("v1", "Service", name))
        spec:
          selector: \(labels(workload))
          ports: [{name: http, port: \(plan.settings.port), targetPort: http}]
        """
    }

    private func statefulSet(_ workload: ManifestPlan.Workload) -> String {
        """
        \(header("apps/v1", "StatefulSet", workload.name, more: #", annotations: {apus/most-replicas: "1"}"#))
        spec:
          serviceName: \(appName)
          # A second replica would have separate data. To scale out, use --stateless.
          replicas: 1
          # Otherwise a pod that never becomes ready is not replaced by the next rollout.
          podManagementPolicy: Parallel
          \(ManifestText.lines([pods(workload.name, container: container(workload), scratch: ["tmp"])], indent: 2))
          volumeClaimTemplates:
            - metadata: {name: data}
              spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
        """
    }

    private func deployment(_ name: String, container: String, scratch: [String]) -> String {
        """
        \(header("apps/v1", "Deployment", name))
        spec:\(plan.settings.stateless ? "\n  replicas: 2" : "")
          strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
          minReadySeconds: 2
          \(ManifestText.lines([pods(name, container: container, scratch: scratch)], indent: 2))
        """
    }

    /// Returns a selector and a pod template. `scratch` names the volumes that are deleted with the pod.
    private func pods(_ name: String, container: String, scratch: [String]) -> String {
        // Service links are off because a Service named `apus` would set APUS_PORT to a URL.
        """
        selector: {matchLabels: \(labels(name))}
        template:
          metadata: {labels: \(labels(name))}
          spec:
            automountServiceAccountToken: false
            enableServiceLinks: false
            terminationGracePeriodSeconds: \(Self.drainSeconds + ManifestPlan.stopSeconds)
            securityContext:
              runAsNonRoot: true
              runAsUser: 65532
              runAsGroup: 65532
              fsGroup: 65532
              fsGroupChangePolicy: OnRootMismatch
              seccompProfile: {type: RuntimeDefault}
            containers:
              - name: main
                \(ManifestText.lines([container], indent: 8))
                imagePullPolicy: IfNotPresent
                ports: [{name: http, containerPort: \(ManifestPlan.containerPort)}]
                startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 1, timeoutSeconds: 3, failureThreshold: \(ManifestPlan.startSeconds)}
                readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 3}
                livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5}
                lifecycle: {preStop: {exec: {command: [sleep, "\(Self.drainSeconds)"]}}}
                resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
                securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            volumes: [\(scratch.map { "{name: \($0), emptyDir: {}}" }.joined(separator: ", "))]
        """
    }

    /// Returns an entry of `env` for a key of the application's Secret or ConfigMap.
    private func reference(to key: String, as kind: String, isOptional: Bool) -> String {
        let name: String = ManifestText.quoted(key)
        let source: String = "name: \(appName), key: \(name)\(isOptional ? ", optional: true" : "")"
        return "- {name: \(name), valueFrom: {\(kind): {\(source)}}}"
    }

    private func container(_ workload: ManifestPlan.Workload) -> String {
        var variables: [String] = ["- {name: APUS_INSTANCE, value: \(workload.instance)}"]
        var required: [String] = workload.needsTokens && !plan.hasLogin ? ["APUS_JWT_ISSUER"] : []
        if plan.settings.processes || plan.settings.stateless {
            variables = [
                "- {name: APUS_INSTANCE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}",
                "- {name: APUS_INTERNAL_HOST, valueFrom: {fieldRef: {fieldPath: status.podIP}}}",
                #"- {name: APUS_STATELESS, value: "1"}"#,
            ]
            // Without it, the pod would keep data in files that are deleted with it.
            required.append("DATABASE_URL")
        }
        for secret in required.map({ Secret($0, isOptional: false) }) + workload.secrets {
            variables.append(reference(to: secret.name, as: "secretKeyRef", isOptional: secret.isOptional))
        }
        for variable in workload.variables {
            variables.append(ManifestText.comment(on: variable, setIn: "the ConfigMap \(plan.app.name)"))
            variables.append(
                reference(to: variable.name, as: "configMapKeyRef", isOptional: variable.defaultValue != nil))
        }
        let mounts: String = "{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}"
        return """
            image: \(ManifestText.quoted(plan.image))
            args: \(ManifestText.list(workload.arguments))
            envFrom: [{secretRef: {name: \(appName), optional: true}}]
            env:
              - {name: APUS_HOST, value: 0.0.0.0}
              - {name: APUS_PORT, value: "\(ManifestPlan.containerPort)"}
              - {name: APUS_DATA, value: /data}
              \(ManifestText.lines(variables, indent: 2))
            volumeMounts: [\(plan.settings.stateless ? "" : mounts)]
            """
    }
}
