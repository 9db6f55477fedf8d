import ApusDocuments
import ApusGateway
import ApusPlacement
import ApusResilience
import ApusTraffic

extension UpstreamCluster {
    mutating func readConnectionPool(_ pool: PolicyFields) throws {
        try pool["tcp"]?.fields { tcp in
            limits.maxConnections = try tcp["maxConnections"]?.limit()
            limits.connectTimeout = try tcp["connectTimeout"]?.timeout()
            limits.idleTimeout = try tcp["idleTimeout"]?.timeout()
            keepalive = try tcp["tcpKeepalive"]?.fields {
                Keepalive(
                    idle: try $0["time"]?.timeout(), interval: try $0["interval"]?.timeout(),
                    probes: try $0["probes"]?.int(in: 1...127))
            }
        }
        try pool["http"]?.fields { http in
            limits.maxPendingRequests = try http["http1MaxPendingRequests"]?.limit()
            limits.maxRequests = try http["http2MaxRequests"]?.limit()
            limits.maxRequestsPerConnection = try http["maxRequestsPerConnection"]?.limit()
            limits.maxRetries = try http["maxRetries"]?.limit()
            limits.idleTimeout = try http["idleTimeout"]?.timeout() ?? limits.idleTimeout
            let upgrades = try http["h2UpgradePolicy"]?.choice([
                "DEFAULT": false, "DO_NOT_UPGRADE": false, "UPGRADE": true,
            ])
            if upgrades == true { version = .http2 }
            if try http["useClientProtocol"]?.bool() == true { version = .sameAsClient }
        }
    }

    mutating func readOutlierDetection(_ fields: PolicyFields) throws {
        let legacy = try fields["consecutiveErrors"]?.limit()
        var gateway = try fields["consecutiveGatewayErrors"]?.limit() ?? legacy ?? .max
        let local = try fields["consecutiveLocalOriginFailures"].map { try $0.limit() ?? .max } ?? 5
        if try fields["splitExternalLocalOriginErrors"]?.bool() == true { gateway = min(gateway, local) }
        let any = try fields["consecutive5xxErrors"].map { try $0.limit() ?? .max } ?? (legacy == nil ? 5 : .max)
        ejectsForGatewayErrorsOnly = gateway < any
        let healthy = try fields["minHealthPercent"]?.share() ?? 0
        // Istio does not eject by success rate. A margin of 1 turns that off here.
        outliers = OutlierConfiguration(
            consecutiveFailures: min(gateway, any), interval: try fields["interval"]?.duration() ?? .seconds(10),
            successRateMargin: 1, baseEjection: try fields["baseEjectionTime"]?.duration() ?? .seconds(30),
            maxEjection: .seconds(300),
            maxEjectedShare: min(try fields["maxEjectionPercent"]?.share() ?? 0.1, 1 - healthy),
            slowStart: .zero)
    }

    mutating func readLoadBalancer(_ fields: PolicyFields, zone: String?) throws {
        try fields.allowOne(of: "simple", "consistentHash")
        if let simple = fields["simple"] {
            balancing = try simple.choice([
                "LEAST_REQUEST": Balancing.leastRequest, "ROUND_ROBIN": .weighted, "RANDOM": .consistentHash,
                "LEAST_CONN": .leastRequest, "UNSPECIFIED": .leastRequest,
            ])
            hashKey = .random
        }
        if let key = try fields["consistentHash"]?.fields(Self.hashKey) {
            (balancing, hashKey) = (.consistentHash, key)
        }
        try fields["localityLbSetting"]?.fields { try readLocality($0, zone: zone) }
    }

    /// Reads the warm-up time. Call this after `readOutlierDetection`, because it sets the slow start in `outliers`.
    mutating func readWarmup(_ fields: PolicyFields, draft: PolicyDraft) throws {
        try fields.allowOne(of: "warmup", "warmupDurationSecs")
        let nested = try fields["warmup"]?.fields { warmup in
            warmup.ignore("minimumPercent", "aggression")
            return try warmup.require("duration")
        }
        guard let node = nested ?? fields["warmupDurationSecs"] else { return }
        draft.warn(node, "only an endpoint that returns from an ejection is warmed up, not a new one")
        let base = outliers ?? draft.site.settings.ejection
        outliers = OutlierConfiguration(
            consecutiveFailures: base.consecutiveFailures, interval: base.interval,
            successRateMinimumHosts: base.successRateMinimumHosts,
            successRateMinimumCalls: base.successRateMinimumCalls, successRateFactor: base.successRateFactor,
            successRateMargin: base.successRateMargin, baseEjection: base.baseEjection, maxEjection: base.maxEjection,
            maxEjectedShare: base.maxEjectedShare, slowStart: try node.duration())
    }

    /// Returns the zones in failover order: the gateway's own locality from narrow to wide, then its failover region.
    private static func failoverZones(_ fields: PolicyFields, zone: String?) throws -> [String] {
        let own = (zone ?? "").split(separator: "/").map(String.init)
        let regions = try fields.list("failover").map { node in
            try node.fields { try (from: $0.require("from").string(), to: $0.require("to").string()) }
        }
        // There is only one network and one cluster.
        var depths: [Int] = try fields.list("failoverPriority").map {
            try $0.choice([
                "topology.istio.io/network": 0, "topology.istio.io/cluster": 0, "topology.kubernetes.io/region": 1,
                "topology.kubernetes.io/zone": 2, "topology.istio.io/subzone": 3,
            ])
        }
        if !regions.isEmpty { depths = [1, 2, 3] }
        let near = depths.sorted(by: >).map { own.prefix($0).joined(separator: "/") }
        let far = regions.filter { $0.from == own.first }.prefix(1).map(\.to)
        return (near + far).filter { !$0.isEmpty }.withoutRepeats
    }

    private mutating func readLocality(_ fields: PolicyFields, zone: String?) throws {
        prefersOwnZone = try fields["enabled"]?.bool() ?? true
        for key in ["failover", "failoverPriority"] { try fields.allowOne(of: "distribute", key) }
        let order = try Self.failoverZones(fields, zone: zone)
        if prefersOwnZone { failoverZones = order }
        for node in try fields.list("distribute") {
            try node.fields { rule in
                let shares = try rule.require("to").entries().map {
                    ZoneShare(zones: $0.name, percent: try $0.node.int(in: 0...100))
                }
                guard shares.reduce(0, { $0 + $1.percent }) == 100 else { throw node.error("'to' must add up to 100") }
                guard ZoneShare.pattern(try rule.require("from").string(), includes: zone), prefersOwnZone else {
                    return
                }
                (zoneShares, prefersOwnZone) = (shares, false)
                if balancing != .consistentHash { balancing = .weighted }
            }
        }
    }

    private static func hashKey(_ fields: PolicyFields) throws -> HashKey {
        // These fields only tune Envoy's hash tables. Here a key keeps its endpoint regardless of them.
        fields.ignore("ringHash", "maglev", "minimumRingSize")
        try fields.allowOne(of: "httpHeaderName", "httpCookie", "useSourceIp", "httpQueryParameterName")
        if let name = fields["httpHeaderName"] { return try name.string() == ":path" ? .path : .header(name.token()) }
        if let name = fields["httpQueryParameterName"] { return .queryParameter(try name.string()) }
        if try fields["useSourceIp"]?.bool() == true { return .sourceAddress }
        guard let cookie = fields["httpCookie"] else { return .random }
        return try cookie.fields {
            var attributes = try $0.list("attributes").map { try $0.fields(cookieAttribute) }
            if let path = try $0["path"]?.urlText() { attributes.append("Path=\(path)") }
            return .cookie(try $0.require("name").token(), attributes: attributes, lifetime: try $0["ttl"]?.duration())
        }
    }

    private static func cookieAttribute(_ fields: PolicyFields) throws -> String {
        let (name, value) = (try fields.require("name").token(), try fields["value"]?.headerValue() ?? "")
        return value.isEmpty ? name : "\(name)=\(value)"
    }
}
