extension ServerFlag {
    private static let noBolt = "the data are not in a bbolt file"
    private static let noV2 = "the v2 API is not supported"
    private static let always = "always on"
    private static let noDiscovery = "discovery is not supported"
    private static let noSpans: String = "trace context is propagated, but spans are not exported"

    private static func ignored(
        _ name: String, _ kind: Kind, _ standard: String, _ why: String, aliases: [String] = []
    ) -> ServerFlag {
        ServerFlag(name: name, kind: kind, standard: standard, help: why, effect: .none(why), aliases: aliases)
    }

    /// Flags of etcd before 2.0, which later releases ignore; except `config`, which is likely meant as `config-file`.
    static let former = [
        "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "force", "max-result-buffer",
        "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v",
        "vv",
    ].map { ignored($0, .anything, "", "removed in etcd 2.0") }

    private static let count = Kind.number(Int64.min...Int64.max, unit: "")

    static let ignored: [ServerFlag] = [
        ignored("initial-election-tick-advance", .truth, "true", "not needed"),
        ignored("max-snapshots", count, "5", "a node keeps the snapshot that it needs"),
        ignored("max-wals", count, "5", "a node keeps the log that it needs"),
        ignored(
            "backend-bbolt-freelist-type", .text, "map", noBolt, aliases: ["experimental-backend-bbolt-freelist-type"]),
        ignored("backend-batch-interval", .text, "", noBolt),
        ignored("backend-batch-limit", count, "0", noBolt),
        ignored("pre-vote", .truth, "true", always),
        ignored("socket-reuse-port", .truth, "false", "a port can only have one process"),
        ignored("socket-reuse-address", .truth, "false", always),
        ignored("enable-pprof", .truth, "false", "use perf to profile"),
        ignored("enable-v2", .truth, "false", noV2),
        ignored("v2-deprecation", .text, "not-yet", noV2),
        ignored("experimental-enable-v2v3", .text, "", noV2),
        ignored("proxy-failure-wait", count, "5000", noV2),
        ignored("proxy-refresh-interval", count, "30000", noV2),
        ignored("proxy-dial-timeout", count, "1000", noV2),
        ignored("proxy-write-timeout", count, "5000", noV2),
        ignored("proxy-read-timeout", count, "0", noV2),
        ignored("discovery-fallback", .text, "proxy", noV2),
        ignored("discovery-proxy", .text, "", noV2),
        ignored("discovery-srv-name", .text, "", noDiscovery),
        ignored("discovery-dial-timeout", .duration, "2s", noDiscovery),
        ignored("discovery-request-timeout", .duration, "5s", noDiscovery),
        ignored("discovery-keepalive-time", .duration, "2s", noDiscovery),
        ignored("discovery-keepalive-timeout", .duration, "6s", noDiscovery),
        ignored("discovery-insecure-transport", .truth, "true", noDiscovery),
        ignored("discovery-insecure-skip-tls-verify", .truth, "false", noDiscovery),
        ignored("discovery-cert", .text, "", noDiscovery),
        ignored("discovery-key", .text, "", noDiscovery),
        ignored("discovery-cacert", .text, "", noDiscovery),
        ignored("discovery-user", .text, "", noDiscovery),
        ignored("discovery-password", .text, "", noDiscovery),
        ignored("client-cert-file", .text, "", "a node does not connect to itself as a client"),
        ignored("client-key-file", .text, "", "a node does not connect to itself as a client"),
        ignored("enable-log-rotation", .truth, "false", "rotate log files with logrotate and copytruncate"),
        ignored("log-rotation-config-json", .text, "", "rotate log files with logrotate and copytruncate"),
        ignored("log-package-levels", .text, "", "--log-level applies to all packages"),
        // `capnslog` is the default of etcd 3.4.
        ignored("logger", .choice(["zap", "capnslog"]), "zap", "the log is always JSON"),
        ignored("log-format", .choice(["json", "console"]), "json", "the log is always JSON"),
        ignored("unsafe-no-fsync", .truth, "false", "writes are always synced before they are acknowledged"),
        ignored(
            "experimental-enable-lease-checkpoint", .truth, "false", "a new leader restarts leases with their full TTL"),
        ignored(
            "experimental-enable-lease-checkpoint-persist", .truth, "false",
            "a new leader restarts leases with their full TTL"),
        ignored(
            "experimental-compaction-batch-limit", count, "1000", "compaction always runs in small steps",
            aliases: ["compaction-batch-limit"]),
        ignored(
            "experimental-compaction-sleep-interval", .duration, "10ms",
            "compaction always runs in small steps", aliases: ["compaction-sleep-interval"]),
        ignored("experimental-txn-mode-write-with-shared-buffer", .truth, "true", noBolt),
        ignored(
            "experimental-bootstrap-defrag-threshold-megabytes", count, "0", "defragmentation is not needed",
            aliases: ["bootstrap-defrag-threshold-megabytes"]),
        ignored("experimental-stop-grpc-service-on-defrag", .truth, "false", "defragmentation is not needed"),
        ignored(
            "experimental-warning-apply-duration", .duration, "100ms", "see the metrics for durations",
            aliases: ["warning-apply-duration"]),
        ignored(
            "experimental-warning-unary-request-duration", .duration, "300ms", "see the metrics for durations",
            aliases: ["warning-unary-request-duration"]),
        ignored(
            "experimental-enable-distributed-tracing", .truth, "false", noSpans,
            aliases: ["enable-distributed-tracing"]),
        ignored(
            "experimental-distributed-tracing-address", .text, "localhost:4317", noSpans,
            aliases: ["distributed-tracing-address"]),
        ignored(
            "experimental-distributed-tracing-service-name", .text, "etcd", noSpans,
            aliases: ["distributed-tracing-service-name"]),
        ignored(
            "experimental-distributed-tracing-instance-id", .text, "", noSpans,
            aliases: ["distributed-tracing-instance-id"]),
        ignored(
            "experimental-distributed-tracing-sampling-rate", count, "0", noSpans,
            aliases: ["distributed-tracing-sampling-rate"]),
        ignored(
            "experimental-peer-skip-client-san-verification", .truth, "false",
            "the names in nodes' client certificates are never compared with their addresses",
            aliases: ["peer-skip-client-san-verification"]),
        ignored("experimental-memory-mlock", .truth, "false", noBolt, aliases: ["memory-mlock"]),
        ignored(
            "experimental-downgrade-check-time", .duration, "5s", "all members have the same cluster version",
            aliases: ["downgrade-check-time"]),
        ignored("next-cluster-version-compatible", .truth, "false", "all members have the same cluster version"),
        ignored(
            "experimental-wait-cluster-ready-timeout", .duration, "5s",
            "clients always wait until the member has joined"),
        ignored(
            "experimental-snapshot-catchup-entries", count, "5000", "followers catch up from the log that is there",
            aliases: ["snapshot-catchup-entries", "experimental-snapshot-catch-up-entries"]),
        ignored("feature-gates", .text, "", "there are no feature gates"),
        ignored("raft-read-timeout", .duration, "5s", "the timeouts between nodes depend on --election-timeout"),
        ignored("raft-write-timeout", .duration, "5s", "the timeouts between nodes depend on --election-timeout"),
    ]
}
