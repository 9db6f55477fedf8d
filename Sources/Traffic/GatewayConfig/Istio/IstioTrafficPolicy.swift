import ApusDocuments
import ApusResilience
import ApusTraffic

/// A `trafficPolicy`. A subset's section replaces the rule's whole section, so the sections are kept separate until a
/// route names a subset and a port.
struct IstioTrafficPolicy {
    private enum Section: String, CaseIterable {
        case connectionPool, outlierDetection, loadBalancer, tls, retryBudget
    }

    private let sections: [Section: PolicyNode]
    private var ports: [Int: [Section: PolicyNode]] = [:]

    init(_ fields: PolicyFields) throws {
        sections = try Self.sections(fields)
        for node in try fields.list("portLevelSettings") {
            try node.fields { ports[try $0.require("port").portSelector()] = try Self.sections($0) }
        }
    }

    /// - Parameter policies: later ones take precedence.
    static func apply(_ policies: [Self], port: Int?, to cluster: inout UpstreamCluster, draft: PolicyDraft) throws {
        var merged: [Section: PolicyNode] = [:]
        for policy in policies {
            merged.merge(policy.sections) { $1 }
            // A route need not name the port of a service that has only one.
            let only = policy.ports.count == 1 ? policy.ports.first?.key : nil
            guard let own = policy.ports[port ?? only ?? 80] else { continue }
            merged = merged.filter { $0.key == .retryBudget }.merging(own) { $1 }
        }
        try apply(merged, to: &cluster, draft: draft)
    }

    private static func sections(_ fields: PolicyFields) throws -> [Section: PolicyNode] {
        var sections: [Section: PolicyNode] = [:]
        for section in Section.allCases { sections[section] = fields[section.rawValue] }
        // Apply the policy to a dummy cluster, so that its errors are reported even if no route uses it.
        var scratch = UpstreamCluster(name: "", source: .fixed([]))
        try apply(sections, to: &scratch, draft: PolicyDraft())
        return sections
    }

    private static func apply(
        _ sections: [Section: PolicyNode], to cluster: inout UpstreamCluster, draft: PolicyDraft
    ) throws {
        for section in Section.allCases {
            try sections[section]?.fields { fields in
                switch section {
                case .connectionPool: try cluster.readConnectionPool(fields)
                case .outlierDetection: try cluster.readOutlierDetection(fields)
                case .loadBalancer:
                    try cluster.readLoadBalancer(fields, zone: draft.site.zone)
                    try cluster.readWarmup(fields, draft: draft)
                case .tls:
                    cluster.tls = try tls(fields, host: cluster.name, draft: draft)
                    if draft.isInMesh, try fields["mode"]?.string() == "ISTIO_MUTUAL" {
                        let names: [String]? = try fields["subjectAltNames"]?.strings()
                        cluster.meshPeers = .init(
                            accepted: names ?? cluster.meshPeers?.accepted ?? [], assumed: cluster.meshPeers?.assumed)
                    }
                case .retryBudget:
                    cluster.retryBudget = RetryBudget.Configuration(
                        share: try fields["percent"]?.share() ?? 0.2,
                        floorPerSecond: try fields["minRetryConcurrency"]?.number(in: 0...10_000) ?? 3,
                        window: try fields["budgetInterval"]?.timeout() ?? .seconds(10))
                }
            }
        }
    }

    private static func tls(_ fields: PolicyFields, host: String, draft: PolicyDraft) throws -> UpstreamTLS? {
        enum Mode { case disabled, simple, mutual, mesh }
        let mode = try fields["mode"]?.choice([
            "DISABLE": Mode.disabled, "SIMPLE": .simple, "MUTUAL": .mutual, "ISTIO_MUTUAL": .mesh,
        ])
        let secret = try fields["credentialName"]?.hostName() ?? (mode == .mesh ? IstioReader.meshSecret : nil)
        func file(_ key: String, _ name: String) throws -> String {
            if let secret { return draft.secret(secret, in: draft.site.namespace, file: name, at: fields.node) }
            return try draft.require(file: fields.require(key).path(), at: fields.require(key))
        }
        fields.ignore("caCertificates", "clientCertificate", "privateKey")
        var tls = UpstreamTLS()
        tls.serverName =
            try fields["sni"]?.hostName() ?? (host.hasPrefix("*") ? nil : String(host.prefix { !"/:".contains($0) }))
        tls.subjectAltNames = try fields["subjectAltNames"]?.strings() ?? []
        tls.verifies = try fields["insecureSkipVerify"]?.bool() != true
        // Mesh certificates name service accounts, not hosts.
        tls.verifiesName = mode != .mesh
        guard let mode, mode != .disabled, mode != .mesh || !draft.isInMesh else { return nil }
        if tls.verifies, secret != nil || fields["caCertificates"] != nil {
            tls.trustRootsFile = try file("caCertificates", "ca.crt")
        }
        if mode != .simple {
            (tls.certificateFile, tls.keyFile) = (
                try file("clientCertificate", "tls.crt"), try file("privateKey", "tls.key")
            )
        }
        return tls
    }
}
