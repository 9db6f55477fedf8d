import ApusPrimitives

/// Generates a systemd service for the whole application, or one for each component and a target that groups them.
struct SystemdManifest {
    let plan: ManifestPlan

    private var name: String { plan.app.name }

    func files() throws -> [ManifestFile] {
        guard plan.settings.processes else { return plan.workloads.map { service($0, at: plan.settings.address) } }
        guard plan.settings.port + plan.workloads.count <= 65_535 else {
            throw AppError.invalid("--port is too high: the components use the ports that follow it.")
        }
        let services = plan.workloads.map { service($0, at: address(of: $0)) }
        guard let proxy = plan.proxy else { return services + [target(services)] }
        let configuration = ManifestFile(
            name: "\(proxy.name).cfg",
            text: proxy.configuration(bind: "\(plan.settings.address)") { "\(address(of: $0))" })
        let proxyService = unit(
            proxy.name, port: plan.settings.port, after: services.map(\.name),
            """
            ExecStart=/usr/sbin/haproxy -Ws -f /etc/\(name)/\(configuration.name)
            ExecReload=/bin/sh -c 'kill -USR2 $MAINPID'
            DynamicUser=yes
            # This signal lets HAProxy finish its requests.
            KillSignal=SIGUSR1
            KillMode=mixed
            """)
        return services + [proxyService, configuration, target(services + [proxyService])]
    }

    private func address(of workload: ManifestPlan.Workload) -> HostPort {
        let index = plan.workloads.prefix { $0.name != workload.name }.count
        return HostPort(host: "127.0.0.1", port: plan.settings.port + 1 + index)
    }

    private func target(_ services: [ManifestFile]) -> ManifestFile {
        let text = """
            [Unit]
            Description=All processes of \(name)
            \(ManifestText.lines(services.map { "Wants=\($0.name)" }))

            [Install]
            WantedBy=multi-user.target
            """
        return ManifestFile(name: "\(name).target", text: text)
    }

    private func service(_ workload: ManifestPlan.Workload, at address: HostPort) -> ManifestFile {
        let file = "/etc/\(name)/\(name).env"
        var environment: [String] = ["EnvironmentFile=-\(file)"]
        environment += workload.secrets.map {
            "# \($0.isOptional ? "Optional" : "Required") in that file: \($0.name), or \($0.name)_FILE."
        }
        environment += workload.variables.map { ManifestText.comment(on: $0, setIn: "that file") }
        environment.append("# To scrape /metrics, set APUS_METRICS_TOKEN in that file.")
        if workload.needsTokens, !plan.hasLogin {
            environment.append("# This makes APUS_JWT_ISSUER required on a loopback address too.")
            environment.append("Environment=APUS_DEV_TOKENS=0")
        }
        if plan.settings.processes {
            let shared: String = "$${APUS_ENDPOINTS:-$${DATABASE_URL_FILE:-$${DATABASE_URL:?set it in \(file)}}}"
            environment += ["ExecStartPre=/bin/sh -c ': \"\(shared)\"'", "Environment=APUS_TRUSTED_PROXIES=1"]
        }
        return unit(
            workload.name, port: address.port,
            after: ["postgresql.service", "rabbitmq-server.service", "etcd.service", "apus-control-plane.service"],
            """
            \(ManifestText.lines(environment))
            ExecStart="\(plan.settings.program.replacing("%", with: "%%"))" \(workload.arguments.joined(separator: " "))
            ExecReload=/bin/sh -c 'kill -HUP $MAINPID'
            Environment=APUS_HOST=\(address.host) APUS_PORT=\(address.port)
            Environment=APUS_INSTANCE=\(workload.instance) APUS_DATA=/var/lib/\(name)
            User=\(name)
            StateDirectory=\(name)
            StateDirectoryMode=0700
            WatchdogSec=30
            MemoryDenyWriteExecute=yes
            """)
    }

    private func unit(_ unit: String, port: Int, after: [String], _ service: String) -> ManifestFile {
        let target = plan.settings.processes ? "\(name).target" : "multi-user.target"
        let capabilities = port < 1024 ? "CAP_NET_BIND_SERVICE" : ""
        let text = """
            [Unit]
            Description=\(unit)
            Wants=network-online.target
            After=network-online.target \(after.joined(separator: " "))
            \(plan.settings.processes ? "PartOf=\(target)\n" : "")
            [Service]
            \(service)

            Type=notify
            UMask=0077
            LimitNOFILE=65536
            TimeoutStartSec=\(ManifestPlan.startSeconds)
            TimeoutStopSec=\(ManifestPlan.stopSeconds)
            Restart=on-failure
            RestartSec=2
            # A restart does not fix a usage error.
            RestartPreventExitStatus=64

            AmbientCapabilities=\(capabilities)
            CapabilityBoundingSet=\(capabilities)
            LockPersonality=yes
            NoNewPrivileges=yes
            PrivateDevices=yes
            PrivateTmp=yes
            ProtectClock=yes
            ProtectControlGroups=yes
            # With "yes", libpq cannot look for a client certificate, and gives up on TLS.
            ProtectHome=tmpfs
            ProtectHostname=yes
            ProtectKernelLogs=yes
            ProtectKernelModules=yes
            ProtectKernelTunables=yes
            ProtectProc=invisible
            ProtectSystem=strict
            RemoveIPC=yes
            # getaddrinfo asks netlink for the machine's addresses.
            RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
            RestrictNamespaces=yes
            RestrictRealtime=yes
            RestrictSUIDSGID=yes
            SystemCallArchitectures=native
            SystemCallErrorNumber=EPERM
            SystemCallFilter=@system-service
            SystemCallFilter=~@privileged

            [Install]
            WantedBy=\(target)
            """
        return ManifestFile(name: "\(unit).service", text: text)
    }
}
