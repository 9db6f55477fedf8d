import ApusControlPlane

/// The options of `apus server`, validated as far as possible without I/O.
struct ServerOptions: Sendable {
    /// The settings that come straight from flags. `settings()` adds the URLs and TLS.
    var member = ControlPlaneSettings(dataFolder: "default.etcd")
    var listenClientURLs: [ServiceURL] = []
    var listenPeerURLs: [ServiceURL] = []
    var advertiseClientURLs: [ServiceURL] = []
    var initialAdvertisePeerURLs: [ServiceURL] = []
    var listenMetricsURLs: [ServiceURL] = []
    var client = TLSFiles()
    var peer = TLSFiles()
    var tls = TLSChoices()
    var makesCertificate = false
    var certificateYears = 1
    /// Names that certificates must have, if any.
    var clientNames = CertificateNames()
    var peerNames = CertificateNames()
    var log = LogChoices()
    var dialects: DialectOptions?
    /// Empty without --config-file.
    var configFile: String = ""
    /// Given flags that have no effect, with the reason.
    var withoutEffect: [String] = []
    var remarks: [String] = []

    struct TLSFiles: Sendable, Equatable {
        var certificate = ""
        var key = ""
        var authorities = ""
        var asksForCertificates = false

        var isEmpty: Bool { certificate.isEmpty && key.isEmpty }
    }

    struct TLSChoices: Sendable, Equatable {
        var minimum = "TLS1.2"
        var maximum = ""
        var cipherSuites: [String] = []
    }

    struct LogChoices: Sendable, Equatable {
        var level = "info"
        var outputs: [String] = ["default"]
    }

    /// - Parameter readFile: returns the values of a --config-file.
    /// - Throws: `CommandError`, one line that names the flag and its value.
    init(
        _ arguments: ServerArguments, environment: [String: String],
        readFile: (String) throws(CommandError) -> GivenValues = ServerConfigFile.read
    ) throws(CommandError) {
        var given = arguments.given
        var remarks: [String] = []
        let path = ServerFlag.unquoted(arguments.configFile ?? environment["ETCD_CONFIG_FILE"] ?? "")
        if path.isEmpty {
            remarks += ServerEnvironment.add(environment, to: &given)
        } else {
            // As in etcd, a file replaces flags and environment.
            let others = given.flags.map { given[$0.name]!.source }
            if !others.isEmpty {
                remarks.append("\(others.joined(separator: ", ")) ignored: --config-file is given")
            }
            given = try readFile(path)
        }
        try self.init(given, remarks: remarks)
        configFile = path
    }

    init(_ given: GivenValues, remarks: [String] = []) throws(CommandError) {
        let values = try FlagValues(given)
        self.remarks = remarks
        withoutEffect = values.withoutEffect
        readMember(values)
        try readCluster(values, given)
        try readCompaction(values)
        readSecurity(values)
        try readTokens(given)
        dialects = try DialectOptions(values)
        try check()
    }

    private mutating func readMember(_ values: FlagValues) {
        member.name = values.text("name")
        member.dataFolder = values.text("data-dir", or: "\(member.name).etcd")
        member.formerLogFolder = values.isGiven("wal-dir") ? values.text("wal-dir") : nil
        member.heartbeatInterval = .milliseconds(values.number("heartbeat-interval"))
        member.electionTimeout = .milliseconds(values.number("election-timeout"))
        member.quotaBytes = values.number("quota-backend-bytes")
        member.maxTxnOperations = Int(values.number("max-txn-ops"))
        member.maxRequestBytes = Int(values.number("max-request-bytes"))
        // etcd's default is no limit; this server has one.
        if values.isGiven("max-concurrent-streams") {
            member.maxConcurrentStreams = Int(min(values.number("max-concurrent-streams"), 0x7FFF_FFFF))
        }
        member.watchProgressInterval = values.duration("experimental-watch-progress-notify-interval")
        member.bcryptCost = Int(values.number("bcrypt-cost"))
        member.corruptCheckTime = values.duration("experimental-corrupt-check-time")
        if values.truth("experimental-compact-hash-check-enabled") {
            let times: [Duration] = [member.corruptCheckTime, values.duration("experimental-compact-hash-check-time")]
            member.corruptCheckTime = times.filter { $0 > .zero }.min() ?? .zero
        }
        member.minimumPingInterval = values.duration("grpc-keepalive-min-time")
        member.keepaliveInterval = values.duration("grpc-keepalive-interval")
        member.keepaliveTimeout = values.duration("grpc-keepalive-timeout")
        member.authTokenTTL = .seconds(values.number("auth-token-ttl"))
        let level = values.truth("debug") && !values.isGiven("log-level") ? "debug" : values.text("log-level")
        log = LogChoices(level: level, outputs: values.names("log-outputs"))
        listenMetricsURLs = values.urls("listen-metrics-urls")
        member.measuresCalls = values.text("metrics") == "extensive"
        member.servesGateway = values.truth("enable-grpc-gateway")
    }

    private mutating func readSecurity(_ values: FlagValues) {
        client = TLSFiles(
            certificate: values.text("cert-file"), key: values.text("key-file"),
            authorities: values.text("trusted-ca-file"), asksForCertificates: values.truth("client-cert-auth"))
        peer = TLSFiles(
            certificate: values.text("peer-cert-file"), key: values.text("peer-key-file"),
            authorities: values.text("peer-trusted-ca-file"),
            asksForCertificates: values.truth("peer-client-cert-auth"))
        tls = TLSChoices(
            minimum: values.text("tls-min-version"), maximum: values.text("tls-max-version"),
            cipherSuites: values.names("cipher-suites"))
        makesCertificate = values.truth("auto-tls")
        certificateYears = Int(values.number("self-signed-cert-validity"))
        member.corsOrigins = values.names("cors")
        member.allowedHosts = values.names("host-whitelist")
        clientNames = CertificateNames(
            common: values.names("client-cert-allowed-cn"), hosts: values.names("client-cert-allowed-hostname"))
        peerNames = CertificateNames(
            common: values.names("peer-cert-allowed-cn"), hosts: values.names("peer-cert-allowed-hostname"))
    }
}
