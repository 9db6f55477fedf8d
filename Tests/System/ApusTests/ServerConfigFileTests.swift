import ApusControlPlane
import ApusText
import Foundation
import TestSupport
import Testing

@testable import apus

@Suite struct ServerConfigFileTests {
    private func parse(_ text: String) throws(CommandError) -> GivenValues {
        try ServerConfigFile.parse(text, path: "e.yml")
    }

    /// Uses the keys of etcd's sample file, with values filled in.
    @Test func `a file in etcd's format is read`() throws {
        let given = try parse(
            """
            # This is the configuration file for the etcd server.
            name: 'infra0'
            data-dir: /var/lib/etcd
            wal-dir:
            snapshot-count: 10000
            heartbeat-interval: 50
            election-timeout: 1000
            quota-backend-bytes: 0
            listen-peer-urls: http://localhost:2380
            listen-client-urls: http://localhost:2379,http://127.0.0.1:3379
            advertise-client-urls: http://localhost:2379
            max-snapshots: 5
            max-wals: 5
            cors:
            initial-advertise-peer-urls: http://localhost:2380
            discovery:
            discovery-fallback: 'proxy'
            discovery-proxy:
            discovery-srv:
            initial-cluster: infra0=http://localhost:2380
            initial-cluster-token: 'token'
            initial-cluster-state: 'new'
            strict-reconfig-check: false
            enable-pprof: true
            client-transport-security:
              cert-file: c.pem
              key-file: k.pem
              client-cert-auth: false
              trusted-ca-file:
              auto-tls: false
            peer-transport-security:
              cert-file:
              key-file:
              client-cert-auth: false
              trusted-ca-file:
              auto-tls: false
              allowed-cn:
              allowed-hostname:
            self-signed-cert-validity: 1
            log-level: debug
            logger: zap
            log-outputs: [stderr, /tmp/log]
            force-new-cluster: false
            auto-compaction-mode: periodic
            auto-compaction-retention: "1"
            cipher-suites: [
              TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
              TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
            ]
            tls-min-version: 'TLS1.2'
            tls-max-version: 'TLS1.3'
            grpc-keepalive-timeout: 20000000000
            """)
        let options = try ServerOptions(given)
        #expect(options.member.name == "infra0")
        #expect(options.member.dataFolder == "/var/lib/etcd")
        #expect(options.member.heartbeatInterval == .milliseconds(50))
        #expect(options.listenClientURLs.map(\.port) == [2379, 3379])
        #expect(options.member.clusterToken == "token")
        #expect(!options.member.strictReconfigurationCheck)
        #expect(
            options.withoutEffect == [
                "snapshot-count in e.yml (a snapshot is taken after 64 MiB of changes, without blocking requests)",
                "enable-pprof in e.yml (use perf to profile)",
            ])
        #expect(
            options.tls
                == .init(
                    minimum: "TLS1.2", maximum: "TLS1.3",
                    cipherSuites: ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"]))
        #expect(options.client.certificate == "c.pem")
        #expect(options.client.key == "k.pem")
        #expect(options.log.level == "debug")
        #expect(options.log.outputs == ["stderr", "/tmp/log"])
        #expect(options.member.autoCompaction == .periodic(.seconds(3_600)))
    }

    /// The settings of etcd's `etcd.conf.yml.sample`, unchanged.
    @Test func `settings that etcd's sample leaves empty get their defaults`() throws {
        let text = """
            name: 'default'
            data-dir:
            wal-dir:
            snapshot-count: 10000
            heartbeat-interval: 100
            election-timeout: 1000
            quota-backend-bytes: 0
            listen-peer-urls: http://localhost:2380
            listen-client-urls: http://localhost:2379
            max-wals: 5
            cors:
            initial-advertise-peer-urls: http://localhost:2380
            advertise-client-urls: http://localhost:2379
            discovery:
            discovery-fallback: 'proxy'
            discovery-proxy:
            discovery-srv:
            initial-cluster:
            initial-cluster-token: 'etcd-cluster'
            initial-cluster-state: 'new'
            strict-reconfig-check: false
            enable-pprof: true
            client-transport-security:
              cert-file:
              key-file:
              client-cert-auth: false
              trusted-ca-file:
              auto-tls: false
            peer-transport-security:
              cert-file:
              key-file:
              client-cert-auth: false
              trusted-ca-file:
              auto-tls: false
              allowed-cn:
              allowed-hostname:
            self-signed-cert-validity: 1
            log-level: debug
            logger: zap
            log-outputs: [stderr]
            force-new-cluster: false
            auto-compaction-mode: periodic
            auto-compaction-retention: "1"
            cipher-suites: [
              TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
              TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
            ]
            tls-min-version: 'TLS1.2'
            tls-max-version: 'TLS1.3'
            """
        let options = try ServerOptions(parse(text))
        #expect(options.member.name == "default")
        #expect(options.member.dataFolder == "default.etcd")
        #expect(options.member.initialCluster == [.init(name: "default", peerURL: "http://localhost:2380")])
        #expect(options.member.clusterToken == "etcd-cluster")
        #expect(options.listenClientURLs.map(\.port) == [2379])
    }

    /// The samples have keys that later releases renamed or dropped, and two keys that never had an effect in their
    /// section.
    @Test func `the samples of all releases of etcd 3 are read`() throws {
        let text = """
            name: 'default'
            data-dir:
            wal-dir:
            discovery-fallback: 'proxy'
            enable-v2: true
            proxy: 'off'
            proxy-failure-wait: 5000
            client-transport-security:
              ca-file: clients.pem
              cert-file: c.pem
              key-file: k.pem
              client-cert-auth: yes
              trusted-ca-file:
              auto-tls: false
            peer-transport-security:
              ca-file:
              peer-client-cert-auth: false
              trusted-ca-file: 'peers.pem'
            debug: true
            log-package-levels: etcdserver=WARNING
            log-output: default
            force-new-cluster: false
            experimental-backend-bbolt-freelist-type: map
            """
        let options = try ServerOptions(parse(text))
        #expect(options.client.authorities == "clients.pem")
        #expect(options.client.asksForCertificates)
        #expect(options.peer.authorities == "peers.pem")
        #expect(options.log == .init(level: "debug", outputs: ["default"]))
        #expect(
            options.withoutEffect == [
                "enable-v2 in e.yml (the v2 API is not supported)",
                "log-package-levels in e.yml (--log-level applies to all packages)",
            ])
    }

    @Test(arguments: ["utf-8", "marked", "utf-16", "utf-16 big", "crlf", "tabs", "no-break spaces", "json", "capitals"])
    func `a file is read as editors and programs write it`(form: String) throws {
        let text =
            "name: zoë\nquota-backend-bytes: 100\nstrict-reconfig-check: 'false'\npeer-transport-security:\n  allowed-cn: a\n"
        let bytes: [UInt8] =
            switch form {
            case "marked": [0xEF, 0xBB, 0xBF] + text.utf8
            case "utf-16": [0xFF, 0xFE] + text.utf16.flatMap { [UInt8(truncatingIfNeeded: $0), UInt8($0 >> 8)] }
            case "utf-16 big": [0xFE, 0xFF] + text.utf16.flatMap { [UInt8($0 >> 8), UInt8(truncatingIfNeeded: $0)] }
            case "crlf": Array(text.replacing("\n", with: "\r\n").utf8)
            case "tabs": Array(text.replacing("  ", with: "\t").utf8)
            case "no-break spaces": Array(text.replacing(" ", with: "\u{A0}").utf8)
            case "json":
                Array(
                    """
                    {
                    \t"name": "zoë", "quota-backend-bytes": 100, "strict-reconfig-check": false,
                    \t"peer-transport-security": {"allowed-cn": ["a"], "cert-file": null}
                    }
                    """.utf8)
            case "capitals": Array(text.replacing("name", with: "Name").utf8)
            default: Array(text.utf8)
            }
        let folder = try TemporaryDirectory()
        try Data(bytes).write(to: URL(filePath: folder.file("e.yml")))
        let given = try ServerConfigFile.read(folder.file("e.yml"))
        #expect(given["name"]?.text == "zoë")
        #expect(given["quota-backend-bytes"]?.text == "100")
        #expect(given["strict-reconfig-check"]?.text == "false")
        #expect(given["peer-cert-allowed-cn"]?.text == "a")
        #expect(given.flags.count == 4)
    }

    @Test func `invalid UTF-8 is reported with its line`() throws {
        let folder = try TemporaryDirectory()
        try Data(Array("name: a\n# f".utf8) + [0xFC] + Array("r\n".utf8)).write(to: URL(filePath: folder.file("e.yml")))
        #expect(
            throws: CommandError(
                "--config-file: '\(folder.file("e.yml"))': line 2 has the byte 0xFC, which is not UTF-8; save the text as UTF-8"
            )
        ) { _ = try ServerConfigFile.read(folder.file("e.yml")) }
    }

    /// Etcd requires the advertised URLs only on the command line.
    @Test func `a file may omit the advertised client URLs`() throws {
        let options = try ServerOptions(
            parse(
                "listen-client-urls: http://10.0.0.1:2379,https://127.0.0.1:2378\nclient-transport-security: {cert-file: c, key-file: k}"
            ))
        #expect(options.advertiseClientURLs.map(\.description) == ["http://localhost:2379"])
        #expect(options.listenClientURLs.map(\.scheme) == [.http, .https])
    }

    @Test(
        arguments: [
            ("naem: x", "naem in e.yml is not a setting; did you mean name?"),
            (
                "client-transport-security:\n  cret: x",
                "client-transport-security.cret in e.yml is not a setting; use one of allowed-cn, allowed-hostname, auto-tls, ca-file, cert-file, client-cert-auth, client-cert-file, client-key-file, key-file, trusted-ca-file"
            ),
            ("name: [a: b", nil),
            ("- name", "--config-file: 'e.yml' has no keys; write lines such as `name: infra0`"),
            ("name: {a: b}", "name in e.yml must be a single value"),
        ] as [(String, String?)])
    func `an error in the file is reported`(text: String, line: String?) {
        do {
            _ = try parse(text)
            Issue.record("no error")
        } catch {
            if let line { #expect(error.description == line) }
            #expect(error.description.contains("e.yml"))
            #expect(!error.description.contains("\n"))
        }
    }

    @Test func `a file replaces flags and variables, and a remark names the ignored flags`() throws {
        let options = try ServerOptions(
            ServerArguments(["--config-file", "e.yml", "--name", "x"]), environment: ["ETCD_NAME": "y"],
            readFile: { path throws(CommandError) in try ServerConfigFile.parse("name: z", path: path) })
        #expect(options.member.name == "z")
        #expect(options.remarks == ["--name ignored: --config-file is given"])
        let quoted = try ServerOptions(
            ServerArguments([]), environment: ["ETCD_CONFIG_FILE": "\"/etc/e.yml\" "],
            readFile: { path throws(CommandError) in try ServerConfigFile.parse("name: \(path)", path: path) })
        #expect(quoted.member.name == "/etc/e.yml")
    }

    @Test func `a wrong value in a file is named with its key`() {
        #expect(
            throws: CommandError("heartbeat-interval in e.yml: 'x' is not a whole number of milliseconds, such as 100")
        ) {
            _ = try ServerOptions(parse("heartbeat-interval: x"))
        }
        #expect(throws: CommandError.self) { _ = try ServerConfigFile.read("/nowhere/e.yml") }
        #expect(throws: CommandError.self) { _ = try ServerConfigFile.read("/dev/null") }
    }

    @Test func `durations are read as Go reads them`() {
        #expect(GoDuration.parse("1h30m") == .seconds(5_400))
        #expect(GoDuration.parse("1.5s") == .milliseconds(1_500))
        #expect(GoDuration.parse("100ms") == .milliseconds(100))
        #expect(GoDuration.parse("7us") == .microseconds(7))
        #expect(GoDuration.parse("0") == .zero)
        for text in ["", "5", "s", "1x", "-1s", "1..5s", "99999999999999h"] {
            #expect(GoDuration.parse(text) == nil, "\(text)")
        }
    }
}
