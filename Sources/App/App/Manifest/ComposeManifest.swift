/// Generates a Compose file. With separate processes, it includes PostgreSQL, and RabbitMQ and etcd in the profile `engines`.
struct ComposeManifest {
    private static let postgresPassword: String = "${POSTGRES_PASSWORD:?set it in .env, using letters and digits}"

    let plan: ManifestPlan

    func file() -> ManifestFile {
        var services = plan.workloads.map(service)
        var volumes: [String] = ["data:"]
        if let proxy = plan.proxy { services.append(service(proxy)) }
        if plan.settings.processes {
            services.append(Self.engines)
            volumes += ["postgres:", "rabbitmq:", "etcd:"]
        }
        let text = """
            name: \(ManifestText.quoted(plan.app.name))

            x-hardened: &hardened
              read_only: true
              tmpfs: [/tmp]
              cap_drop: [ALL]
              security_opt: ["no-new-privileges:true"]
              restart: unless-stopped
              stop_grace_period: \(ManifestPlan.stopSeconds)s

            services:
              \(ManifestText.lines(services, indent: 2))

            volumes:
              \(ManifestText.lines(volumes, indent: 2))
            """
        return ManifestFile(name: "compose.yaml", text: text)
    }

    private var ports: String { "ports: [\"\(plan.settings.address):\(ManifestPlan.containerPort)\"]" }

    private func dependencies(_ services: [String]) -> String {
        ManifestText.lines(["depends_on:"] + services.map { "\($0): {condition: service_healthy}" }, indent: 4)
    }

    private static func passing(_ name: String, isOptional: Bool) -> String {
        "\(ManifestText.quoted(name)): ${\(name)\(isOptional ? ":-" : ":?set it in .env")}"
    }

    private func service(_ workload: ManifestPlan.Workload) -> String {
        var variables: [String] = ["APUS_INSTANCE: \(workload.instance)"]
        if plan.settings.processes {
            variables += [
                "APUS_INTERNAL_HOST: \(workload.name)", "APUS_TRUSTED_PROXIES: ${APUS_TRUSTED_PROXIES:-1}",
                "DATABASE_URL: postgres://app:\(Self.postgresPassword)@postgres/app",
                // An installation that has this password has its events and settings in these servers, and must keep them.
                "# To use RabbitMQ and etcd, set RABBITMQ_PASSWORD and COMPOSE_PROFILES=engines in .env.",
                "APUS_ENDPOINTS: ${RABBITMQ_PASSWORD:+http://etcd:2379}",
                "BROKER_URL: ${RABBITMQ_PASSWORD:+amqp://app:${RABBITMQ_PASSWORD}@rabbitmq/app}",
            ]
        }
        variables += workload.secrets.map { Self.passing($0.name, isOptional: $0.isOptional) }
        variables += workload.variables.flatMap {
            [ManifestText.comment(on: $0, setIn: ".env"), Self.passing($0.name, isOptional: $0.defaultValue != nil)]
        }
        // A process without public routes verifies the tokens that its peers pass on.
        if plan.workloads.contains(where: { !$0.routes.isEmpty }) {
            variables.append("# Without App.login, set the issuer in .env, or APUS_DEV_TOKENS=1 for development.")
            variables += ["APUS_JWT_ISSUER:", "APUS_JWT_AUDIENCE:", "APUS_JWKS:", "APUS_DEV_TOKENS:", "APUS_DEV_KEY:"]
        }
        variables += ["# Set it in .env to scrape /metrics.", "APUS_METRICS_TOKEN:"]
        if !workload.routes.isEmpty { variables.append("APUS_CORS_ORIGINS:") }
        return """
            \(ManifestText.quoted(workload.name)):
              <<: *hardened
              image: \(ManifestText.quoted(plan.image))
              command: \(ManifestText.list(workload.arguments))
              environment:
                APUS_HOST: 0.0.0.0
                APUS_PORT: "\(ManifestPlan.containerPort)"
                APUS_DATA: /data
                \(ManifestText.lines(variables, indent: 4))
              volumes: ["data:/data"]
              healthcheck:
                # The command is the HEALTHCHECK of the image.
                interval: 5s
                start_period: \(ManifestPlan.startSeconds)s
              \(plan.settings.processes ? dependencies(["postgres"]) : ports)
            """
    }

    private func service(_ proxy: ManifestProxy) -> String {
        // A container's address changes when it is replaced, so the proxy keeps resolving its name.
        let configuration = proxy.configuration {
            "\($0.name):\(ManifestPlan.containerPort) resolvers default resolve-prefer ipv4 init-addr none"
        }
        return """
            \(proxy.name):
              <<: *hardened
              image: \(ManifestProxy.image)
              command: \(ManifestText.list(ManifestProxy.command))
              environment:
                \(ManifestProxy.variable): |
                  \(ManifestText.lines([ManifestText.unexpanded(configuration)], indent: 6))
              \(ports)
              \(dependencies(proxy.backends.map(\.name)))
            """
    }

    private static let engines: String = """
        postgres:
          image: docker.io/library/postgres:15
          restart: unless-stopped
          environment:
            POSTGRES_USER: app
            POSTGRES_PASSWORD: \(postgresPassword)
          volumes: ["postgres:/var/lib/postgresql/data"]
          healthcheck:
            # This uses TCP, because a temporary server listens on the Unix socket during initialization.
            test: [CMD, pg_isready, --host=127.0.0.1, --username=app]
            interval: 2s
            start_period: 60s
        rabbitmq:
          image: docker.io/library/rabbitmq:3.13
          profiles: [engines]
          restart: unless-stopped
          # RabbitMQ stores its data under the host name.
          hostname: rabbitmq
          user: rabbitmq
          environment:
            RABBITMQ_DEFAULT_USER: app
            RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:-}
            RABBITMQ_DEFAULT_VHOST: app
          volumes: ["rabbitmq:/var/lib/rabbitmq"]
          healthcheck:
            test: [CMD, rabbitmq-diagnostics, --quiet, check_port_listener, "5672"]
            interval: 10s
            start_period: 60s
        etcd:
          <<: *hardened
          image: gcr.io/etcd-development/etcd:v3.5.21
          profiles: [engines]
          environment:
            ETCD_DATA_DIR: /var/lib/etcd
            ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
            ETCD_ADVERTISE_CLIENT_URLS: http://etcd:2379
            ETCD_AUTO_COMPACTION_RETENTION: "1"
          volumes: ["etcd:/var/lib/etcd"]
          healthcheck:
            test: [CMD, etcdctl, endpoint, health]
            interval: 2s
            start_period: 60s
        """
}
