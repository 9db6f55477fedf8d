import ApusDocuments
import ApusGateway
import ApusPlacement

extension GatewaySettings {
    private typealias Keys<Value> = KeyValuePairs<String, WritableKeyPath<GatewaySettings, Value>>

    mutating func read(_ fields: PolicyFields) throws {
        threads = try fields["threads"]?.int(in: 1...256) ?? threads
        trustForwarded = try fields["trustForwarded"]?.bool() ?? trustForwarded
        hiddenPrefixes += try fields.list("hide").map { try $0.absolutePath() }
        if let node = fields["dnsRefreshInterval"] {
            dnsRefreshInterval = try node.duration()
            guard dnsRefreshInterval >= .milliseconds(10), dnsRefreshInterval <= .seconds(86_400) else {
                throw node.error("expected 10ms to 24h")
            }
        }
        if let node = fields["zone"] { zone = ZonePreference(try node.string()) }
        if let node = fields["accessLog"] {
            accessLog = try node.string() == "stdout" ? .standardOutput : .file(node.path())
        }
        try fields["limits"]?.fields { try readLimits($0) }
    }

    private mutating func readLimits(_ fields: PolicyFields) throws {
        let counts: Keys<Int> = [
            "maxConnections": \.maxConnections, "maxIdlePerInstance": \.maxIdlePerInstance,
            "parkingThreshold": \.parkingThreshold,
        ]
        let boundedCounts: Keys<Int> = [
            "maxHeaderFields": \.maxHeaderFields, "maxConcurrentStreams": \.maxConcurrentStreams,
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
        for name in boundedCounts.map(\.key) + buffers.map(\.key) where fields[name]?.isUnlimited == true {
            throw try fields.require(name).error("bounds the memory of a connection, so it cannot be unlimited")
        }
        for (name, key) in Array(counts) + Array(boundedCounts) {
            guard let node = fields[name] else { continue }
            self[keyPath: key] = try node.isUnlimited ? .max : node.int(in: 1...10_000_000)
        }
        for (name, key) in buffers {
            guard let node = fields[name] else { continue }
            self[keyPath: key] = try node.byteCount()
            guard (256...16 << 20).contains(self[keyPath: key]) else { throw node.error("expected 256 to 16MiB") }
        }
        for (name, key) in times { self[keyPath: key] = try fields[name]?.timeLimit() ?? self[keyPath: key] }
        shutdownDelay = try fields["shutdownDelay"]?.duration() ?? shutdownDelay
        maxBodyBytes = try fields["maxBodyBytes"]?.sizeLimit() ?? maxBodyBytes
        if let node = fields["maxConnectionsPerSource"], !node.isUnlimited {
            maxConnectionsPerSource = try node.int(in: 1...10_000_000)
        }
    }
}
