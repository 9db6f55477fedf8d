import ApusDocuments
import ApusGateway
import ApusPlacement

extension GatewaySettings {
    private typealias Keys<Value> = KeyValuePairs<String, WritableKeyPath<GatewaySettings, Value>>

    mutating func read(_ fields: PolicyFields) throws {
        threads = try fields["threads"]?.int(in: 1...256) ?? threads
        trustForwarded = try fields["trustForwarded"]?.bool() ?? trustForwarded
        hiddenPrefixes += try fields.list("hide").map { try $0.absolutePath() }
        if let node = fields["zone"] { zone = ZonePreference(try node.string()) }
        if let node = fields["accessLog"] {
            accessLog = try node.string() == "stdout" ? .standardOutput : .file(node.path())
        }
        try fields["limits"]?.fields { try readLimits($0) }
    }

    private mutating func readLimits(_ fields: PolicyFields) throws {
        let counts: Keys<Int> = [
            "maxConnections": \.maxConnections, "maxHeaderFields": \.maxHeaderFields,
            "maxConcurrentStreams": \.maxConcurrentStreams, "maxIdlePerInstance": \.maxIdlePerInstance,
            "parkingThreshold": \.parkingThreshold,
        ]
        let buffers: Keys<Int> = [
            "maxHeaderBytes": \.maxHeaderBytes, "maxTargetBytes": \.maxTargetBytes,
            "maxResponseHeaderBytes": \.maxResponseHeaderBytes, "maxReplayBytes": \.maxReplayBytes,
        ]
        let times: Keys<Duration> = [
            "headerTimeout": \.headerTimeout, "bodyTimeout": \.bodyTimeout, "idleTimeout": \.idleTimeout,
            "stallTimeout": \.stallTimeout, "streamIdleTimeout": \.streamIdleTimeout, "drainTimeout": \.drainTimeout,
            "connectTimeout": \.connectTimeout, "upstreamIdleTimeout": \.upstreamIdleTimeout,
        ]
        for (name, key) in counts {
            self[keyPath: key] = try fields[name]?.int(in: 1...10_000_000) ?? self[keyPath: key]
        }
        for (name, key) in buffers {
            guard let node = fields[name] else { continue }
            self[keyPath: key] = try node.byteCount()
            guard (256...16 << 20).contains(self[keyPath: key]) else { throw node.error("expected 256 to 16MiB") }
        }
        for (name, key) in times {
            guard let node = fields[name] else { continue }
            guard let time = try node.timeout() else { throw node.error("must be more than zero") }
            self[keyPath: key] = time
        }
        maxBodyBytes = try fields["maxBodyBytes"]?.byteCount() ?? maxBodyBytes
        maxConnectionsPerSource = try fields["maxConnectionsPerSource"]?.int(in: 1...10_000_000)
    }
}
