import ApusControlPlane
import ArgumentParser
import Testing

@testable import apus

@Suite struct ServerOptionsTests {
    private func options(_ words: String..., environment: [String: String] = [:]) throws -> ServerOptions {
        try ServerOptions(ServerArguments(words), environment: environment)
    }

    private func errorMessage(_ words: String..., environment: [String: String] = [:]) -> String {
        do {
            _ = try ServerOptions(ServerArguments(words), environment: environment)
            return "no error"
        } catch { return error.description }
    }

    @Test func `the defaults are those of etcd`() throws {
        let options = try options()
        #expect(options.member.name == "default")
        #expect(options.member.dataFolder == "default.etcd")
        #expect(options.listenClientURLs.map(\.description) == ["http://localhost:2379"])
        #expect(options.advertiseClientURLs.map(\.description) == ["http://localhost:2379"])
        #expect(options.listenPeerURLs.map(\.description) == ["http://localhost:2380"])
        #expect(options.member.initialCluster == [.init(name: "default", peerURL: "http://localhost:2380")])
        #expect(options.member.isNew)
        #expect(options.member.clusterToken == "etcd-cluster")
        #expect(options.member.heartbeatInterval == .milliseconds(100))
        #expect(options.member.electionTimeout == .milliseconds(1_000))
        #expect(options.member.maxTxnOperations == 128)
        #expect(options.member.maxRequestBytes == 1_572_864)
        #expect(options.member.autoCompaction == .off)
        #expect(options.withoutEffect.isEmpty)
        #expect(options.remarks.isEmpty)
    }

    @Test func `the hash check of compactions sets the time between corruption checks`() throws {
        let isEnabled = "--experimental-compact-hash-check-enabled"
        #expect(try options(isEnabled).member.corruptCheckTime == .seconds(60))
        #expect(try options(isEnabled, "--corrupt-check-time=5s").member.corruptCheckTime == .seconds(5))
        #expect(try options("--compact-hash-check-time=5s").member.corruptCheckTime == .zero)
    }

    @Test func `the version and the flags are those of a recent etcd`() throws {
        #expect(try DelCommand.parse(CtlArguments.normalized(["a", "b", "--range=true"])).words == ["a", "b"])
        #expect(ServerHelp.version.hasPrefix("etcd Version: 3.5.24\n"))
    }

    @Test func `flags are read as Go reads them`() throws {
        let options = try options(
            "-name", "a", "--data-dir=/x=y", "-heartbeat-interval=20", "--election-timeout", "200", "-client-cert-auth",
            "--trusted-ca-file", "ca")
        #expect(options.member.name == "a")
        #expect(options.member.dataFolder == "/x=y")
        #expect(options.member.heartbeatInterval == .milliseconds(20))
        #expect(options.member.electionTimeout == .milliseconds(200))
        #expect(options.client.asksForCertificates)
        #expect(try self.options("--name=a", "--name=b").member.name == "b")
        #expect(try self.options("--client-cert-auth=false").client.asksForCertificates == false)
        #expect(errorMessage("--name") == "--name needs a value: --name=…")
        #expect(errorMessage("--client-cert-auth", "true").hasPrefix("'true' is not a flag"))
        #expect(errorMessage("run").hasPrefix("'run' is not a flag"))
        #expect(try self.options("--name", "x", "--").member.name == "x")
    }

    @Test func `the arguments that scripts pass to etcd are understood`() throws {
        #expect(try options("--quota-backend-bytes=0x40000000").member.quotaBytes == 1 << 30)
        #expect(try options("--quota-backend-bytes=8_589_934_592").member.quotaBytes == 8 << 30)
        #expect(try options("--ca-file=ca", "--cert-file=c", "--key-file=k").client.authorities == "ca")
        #expect(try options("--debug").log.level == "debug")
        #expect(try options("--debug", "--log-level=warn").log.level == "warn")
        #expect(try options("--wal-dir=/wal").member.formerLogFolder == "/wal")
        #expect(try options("--metrics=extensive").member.measuresCalls)
        #expect(
            try options("--listen-client-http-urls=http://127.0.0.1:9").listenClientURLs.map(\.port) == [2379, 9])
        #expect(
            try options("--listen-client-urls=http://LOCALHOST:0/").listenClientURLs[0].description
                == "http://LOCALHOST:0")
        let names = try options(
            "--peer-cert-allowed-cn=a, b", "--peer-trusted-ca-file=ca", "--client-cert-allowed-hostname=c,d",
            "--trusted-ca-file=ca")
        #expect(names.peerNames.common == ["a", "b"])
        #expect(names.clientNames.hosts == ["c", "d"])
        // Some files change only the name, and leave the member list at its default.
        let renamed = try options(environment: [
            "ETCD_NAME": "n", "ETCD_INITIAL_CLUSTER": "default=http://localhost:2380",
        ])
        #expect(renamed.member.initialCluster == [.init(name: "n", peerURL: "http://localhost:2380")])
        let old = try options("-v", "-name", "a", "-snapshot=true", "-cluster-active-size=9")
        #expect(old.member.name == "a")
        #expect(old.withoutEffect.count == 3)
        #expect(errorMessage("--config=/etc/etcd.yml").contains("did you mean --config-file?"))
        let twice = "http://127.0.0.1:2379,http://127.0.0.1:2379,http://127.0.0.1:4001"
        #expect(
            try options("--listen-client-urls=\(twice)", "--advertise-client-urls=http://a:1").listenClientURLs.map(
                \.port)
                == [2379, 4001])
        // Templates leave a comma at the end.
        let templated = try options(
            "--listen-metrics-urls=http://127.0.0.1:1,", "--initial-cluster=default=http://a:1,")
        #expect(templated.listenMetricsURLs.count == 1)
        #expect(templated.member.initialCluster.count == 1)
        #expect(errorMessage("gateway", "start").hasPrefix("'gateway' is not supported; use etcd's own program for it"))
        #expect(errorMessage("--proxy=on").contains("would respond from an empty store"))
    }

    /// Environment files of containers and argument lists in manifests pass quotes on to the program.
    @Test func `values are read as people write them`() throws {
        let options = try options(
            "\u{2014}name", "\"n1\"", "\u{2013}initial-cluster=' n1 = http://10.0.0.1:2380/, n2=http://10.0.0.2:2380 '",
            environment: [
                "ETCD_DATA_DIR": " \"/var/lib/my etcd\" ", "ETCD_LOG_LEVEL": "WARN", "ETCD_TLS_MIN_VERSION": "tls1.3",
                "ETCD_STRICT_RECONFIG_CHECK": "No", "ETCD_LOGGER": "capnslog", "ETCD_HEARTBEAT_INTERVAL": "'50'\r",
                "ETCD_LISTEN_PEER_URLS": "\u{201C}http://127.0.0.1:2380\u{201D}", "ETCD_SNAPSHOT_COUNT": "0",
            ])
        #expect(options.member.name == "n1")
        #expect(options.member.initialCluster.map(\.name) == ["n1", "n2"])
        #expect(options.member.initialCluster.map(\.peerURL) == ["http://10.0.0.1:2380", "http://10.0.0.2:2380"])
        #expect(options.member.dataFolder == "/var/lib/my etcd")
        #expect(options.log.level == "warn")
        #expect(options.tls.minimum == "TLS1.3")
        #expect(!options.member.strictReconfigurationCheck)
        #expect(options.member.heartbeatInterval == .milliseconds(50))
        #expect(options.listenPeerURLs.map(\.port) == [2380])
        #expect(options.withoutEffect.contains("ETCD_LOGGER (the log is always JSON)"))
    }

    @Test func `an unused certificate gets a remark`() throws {
        #expect(
            try options("--cert-file=c", "--key-file=k").remarks == [
                "c is not used: no URL in --listen-client-urls is https, so traffic is not encrypted"
            ])
    }

    /// Lists the flags in the help of etcd 3.0 to 3.6.
    @Test func `every flag that etcd had or has is known`() {
        let names = """
            advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention
            auto-tls backend-batch-interval backend-batch-limit backend-bbolt-freelist-type bcrypt-cost
            bootstrap-defrag-threshold-megabytes ca-file cert-file cipher-suites client-cert-allowed-hostname
            client-cert-auth client-cert-file client-crl-file client-key-file compact-hash-check-time
            compaction-batch-limit compaction-sleep-interval corrupt-check-time cors data-dir debug discovery
            discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints discovery-fallback
            discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time
            discovery-keepalive-timeout discovery-key discovery-password discovery-proxy
            discovery-request-timeout discovery-srv discovery-srv-name discovery-token discovery-user
            distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate
            distributed-tracing-service-name downgrade-check-time election-timeout enable-distributed-tracing
            enable-grpc-gateway enable-log-rotation enable-pprof enable-v2
            experimental-backend-bbolt-freelist-type experimental-bootstrap-defrag-threshold-megabytes
            experimental-compact-hash-check-enabled experimental-compact-hash-check-time
            experimental-compaction-batch-limit experimental-compaction-sleep-interval
            experimental-corrupt-check-time experimental-distributed-tracing-address
            experimental-distributed-tracing-instance-id experimental-distributed-tracing-sampling-rate
            experimental-distributed-tracing-service-name experimental-downgrade-check-time
            experimental-enable-distributed-tracing experimental-enable-lease-checkpoint
            experimental-enable-lease-checkpoint-persist experimental-enable-v2v3
            experimental-initial-corrupt-check experimental-memory-mlock
            experimental-peer-skip-client-san-verification experimental-snapshot-catch-up-entries
            experimental-snapshot-catchup-entries experimental-stop-grpc-service-on-defrag
            experimental-txn-mode-write-with-shared-buffer experimental-warning-apply-duration
            experimental-warning-unary-request-duration experimental-watch-progress-notify-interval
            feature-gates force-new-cluster grpc-keepalive-interval grpc-keepalive-min-time
            grpc-keepalive-timeout heartbeat-interval host-whitelist initial-advertise-peer-urls initial-cluster
            initial-cluster-state initial-cluster-token initial-election-tick-advance key-file
            listen-client-http-urls listen-client-urls listen-metrics-urls listen-peer-urls log-format log-level
            log-output log-outputs log-package-levels log-rotation-config-json logger max-concurrent-streams
            max-learners max-request-bytes max-snapshots max-txn-ops max-wals memory-mlock metrics name
            next-cluster-version-compatible peer-auto-tls peer-ca-file peer-cert-allowed-cn
            peer-cert-allowed-hostname peer-cert-file peer-client-cert-auth peer-client-cert-file
            peer-client-key-file peer-crl-file peer-key-file peer-skip-client-san-verification
            peer-trusted-ca-file pre-vote proxy proxy-dial-timeout proxy-failure-wait proxy-read-timeout
            proxy-refresh-interval proxy-write-timeout quota-backend-bytes raft-read-timeout raft-write-timeout
            self-signed-cert-validity snapshot-catchup-entries snapshot-count socket-reuse-address
            socket-reuse-port strict-reconfig-check tls-max-version tls-min-version trusted-ca-file
            unsafe-no-fsync v2-deprecation wal-dir warning-apply-duration warning-unary-request-duration
            watch-progress-notify-interval
            """
        for name in names.split(whereSeparator: \.isWhitespace) {
            #expect(ServerFlag.byName[String(name)] != nil, "\(name)")
        }
    }

    @Test func `an unknown flag gets the nearest known one as a suggestion`() {
        #expect(errorMessage("--listen-client-url=http://127.0.0.1:1").contains("did you mean --listen-client-urls?"))
        #expect(errorMessage("--naem", "x").contains("did you mean --name?"))
        #expect(errorMessage("--zzzzzzzzzzzzzzzz").hasPrefix("--zzzzzzzzzzzzzzzz is not a flag of apus server (`apus"))
    }

    @Test(
        arguments: [
            (
                ["--heartbeat-interval=x"],
                "--heartbeat-interval: 'x' is not a whole number of milliseconds, such as 100"
            ),
            (["--heartbeat-interval=0"], "--heartbeat-interval: 0 is out of range; from 1 to 50000 milliseconds"),
            (["--election-timeout=51000"], "--election-timeout: 51000 is out of range; from 1 to 50000 milliseconds"),
            (
                ["--heartbeat-interval=300"],
                "--election-timeout: 1000 ms is too short; it must be at least 5 times --heartbeat-interval, which is 300 ms"
            ),
            (
                ["--listen-peer-urls=http://example.com:2380"],
                "--listen-peer-urls: expected IP in URL for binding (http://example.com:2380); use 0.0.0.0 for all addresses"
            ),
            (
                ["--listen-peer-urls=ftp://127.0.0.1:1"],
                "--listen-peer-urls: URL scheme must be http, https, unix, or unixs: ftp://127.0.0.1:1"
            ),
            (
                ["--listen-peer-urls=http://127.0.0.1"],
                "--listen-peer-urls: URL address does not have the form \"host:port\": http://127.0.0.1"
            ),
            (
                ["--listen-client-urls=http://127.0.0.1:5"],
                "--advertise-client-urls is required when --listen-client-urls is set explicitly: the URLs at which clients reach this node"
            ),
            (["--advertise-client-urls=http://:2379"], "--advertise-client-urls: unexpected empty host (http://:2379)"),
            (["--initial-cluster=default"], "--initial-cluster: 'default' is not name=http://host:2380"),
            (["--initial-cluster-state=maybe"], "--initial-cluster-state: 'maybe' is not one of new, existing"),
            (
                ["--listen-metrics-urls=http://localhost:2380"],
                "--listen-metrics-urls: localhost:2380 is also in --listen-peer-urls; use different ports"
            ),
            (
                ["--listen-client-urls=https://127.0.0.1:1,http://127.0.0.1:1", "--advertise-client-urls=https://a:1"],
                "--listen-client-urls: 127.0.0.1:1 has both http and https; use different ports"
            ),
            (
                ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a:1"],
                "--listen-client-urls: https://127.0.0.1:1 needs a certificate: --cert-file and --key-file, or --auto-tls"
            ),
            (["--cert-file=c"], "--cert-file needs --key-file: a certificate and its key belong together"),
            (
                ["--client-cert-auth"],
                "--client-cert-auth needs --trusted-ca-file: the authorities that sign client certificates"
            ),
            (
                ["--auth-token=jwt,pub-key=x"],
                "--auth-token: jwt needs sign-method, one of RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, HS256, HS384, HS512, EdDSA"
            ),
            (["--auth-token=other"], "--auth-token: 'other' is not a token type; use simple or jwt"),
            (
                ["--auth-token=jwt,sign-method=HS256,ttl=soon"],
                "--auth-token: ttl is 'soon'; it must be a duration such as 5m"
            ),
            (
                ["--auth-token=jwt,sign-method"],
                "--auth-token: 'sign-method' must be an option with a value, given once, such as sign-method=RS256"
            ),
            (
                ["--peer-cert-allowed-cn=a"],
                "--peer-cert-allowed-cn and --peer-cert-allowed-hostname need --peer-trusted-ca-file: without it, no certificate is requested"
            ),
            (
                [
                    "--listen-peer-urls=http://127.0.0.1:1,https://127.0.0.1:2", "--peer-cert-file=c",
                    "--peer-key-file=k",
                ],
                "--listen-peer-urls: http and https cannot be mixed"
            ),
            (["--bcrypt-cost=3"], "--bcrypt-cost: 3 is out of range; from 4 to 31 rounds, as a power of two"),
            (
                ["--discovery=http://x"],
                "--discovery: not supported; list the nodes in --initial-cluster name=http://host:2380,…"
            ),
            (
                ["--auto-compaction-retention=x"],
                "--auto-compaction-retention: 'x' is not a duration like 5m or 1h, or a number of hours"
            ),
            (
                ["--auto-compaction-mode=revision", "--auto-compaction-retention=5m"],
                "--auto-compaction-retention: '5m' is not a number of revisions such as 1000"
            ),
            (
                ["--grpc-keepalive-timeout=5"],
                "--grpc-keepalive-timeout: '5' is not a duration such as 5s, 100ms or 1h30m"
            ),
        ] as [([String], String)])
    func `a wrong value is reported in one line with the flag and the value`(words: [String], line: String) {
        do {
            _ = try ServerOptions(ServerArguments(words), environment: [:])
            Issue.record("no error in \(words)")
        } catch {
            #expect(error.description == line)
            #expect(!line.contains("\n"))
        }
    }

    @Test func `auto compaction counts hours, durations or revisions`() throws {
        #expect(try options("--auto-compaction-retention=2").member.autoCompaction == .periodic(.seconds(7_200)))
        #expect(try options("--auto-compaction-retention=5m").member.autoCompaction == .periodic(.seconds(300)))
        #expect(try options("--auto-compaction-retention=0").member.autoCompaction == .off)
        #expect(
            try options("--auto-compaction-mode=revision", "--auto-compaction-retention=1000").member.autoCompaction
                == .revision(1_000))
    }

    @Test func `port 0 needs no advertised URL`() throws {
        let options = try options("--listen-client-urls=http://127.0.0.1:0", "--listen-peer-urls=http://127.0.0.1:0")
        #expect(options.advertiseClientURLs.map(\.port) == [0])
    }

    @Test func `environment variables apply where no flag is given`() throws {
        let environment = [
            "ETCD_NAME": "e", "ETCD_HEARTBEAT_INTERVAL": "50", "ETCD_VER": "v3.5.1", "PATH": "/bin",
            // Kubernetes sets these variables for services called `etcd` and `etcd-name`.
            "ETCD_PORT": "tcp://10.96.0.12:2379", "ETCD_PORT_2379_TCP_ADDR": "10.96.0.12",
            "ETCD_SERVICE_HOST": "10.96.0.12", "ETCD_SERVICE_PORT_CLIENT": "2379",
            "ETCD_NAME_PORT": "tcp://10.96.0.13:2379", "ETCD_NAME_SERVICE_HOST": "10.96.0.13",
        ]
        let options = try options("--name=f", environment: environment)
        #expect(options.member.name == "f")
        #expect(options.member.heartbeatInterval == .milliseconds(50))
        #expect(
            options.remarks == [
                "ETCD_NAME has no effect: --name is set too", "ETCD_VER is set in the environment, but is not a flag",
            ])
        #expect(
            errorMessage(environment: ["ETCD_SNAPSHOT_COUNT": "many"])
                == "ETCD_SNAPSHOT_COUNT: 'many' is not a whole number of entries, such as 100000")
    }

    @Test func `a flag without effect is reported with the reason`() throws {
        let options = try options("--max-wals=7", "--pre-vote=true", "--enable-pprof", "--unsafe-no-fsync=0")
        #expect(
            options.withoutEffect == [
                "--max-wals (a node keeps the log that it needs)",
                "--enable-pprof (use perf to profile)",
            ])
    }

    /// Uses the arguments that kubeadm 1.28 writes.
    @Test func `a manifest of Kubernetes is understood`() throws {
        let options = try options(
            "--advertise-client-urls=https://10.0.0.1:2379", "--cert-file=/pki/server.crt", "--client-cert-auth=true",
            "--data-dir=/var/lib/etcd", "--experimental-initial-corrupt-check=true",
            "--experimental-watch-progress-notify-interval=5s", "--initial-advertise-peer-urls=https://10.0.0.1:2380",
            "--initial-cluster=node=https://10.0.0.1:2380", "--key-file=/pki/server.key",
            "--listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379",
            "--listen-metrics-urls=http://127.0.0.1:2381", "--listen-peer-urls=https://10.0.0.1:2380", "--name=node",
            "--peer-cert-file=/pki/peer.crt", "--peer-client-cert-auth=true", "--peer-key-file=/pki/peer.key",
            "--peer-trusted-ca-file=/pki/ca.crt", "--snapshot-count=10000", "--trusted-ca-file=/pki/ca.crt")
        #expect(options.listenClientURLs.count == 2)
        #expect(options.member.watchProgressInterval == .seconds(5))
        #expect(options.peer.asksForCertificates)
    }

    @Test func `the help has every flag`() {
        for flag in ServerFlag.all { #expect(ServerHelp.text.contains("--\(flag.name)")) }
        #expect(Set(ServerFlag.all.map(\.name)).count == ServerFlag.all.count)
        for line in ServerHelp.text.split(separator: "\n") { #expect(line.count <= 200, "\(line)") }
    }

    @Test func `every default is a valid value of its flag`() {
        for flag in ServerFlag.all where !flag.standard.isEmpty {
            #expect(flag.validationError(flag.standard) == nil, "\(flag.name)")
        }
    }
}
