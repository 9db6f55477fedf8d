import ApusAuthorization
import ApusCoordination
import ApusHTTP

extension MeshSurvey {
    package enum Topic: String, CaseIterable, Sendable {
        /// Callers that use plaintext, and instances that are called in plaintext.
        case clear
        /// Certificates that should have been renewed.
        case expiry
        /// Rules that never matched, and policies that apply to no workload.
        case rules
        /// Invalid policies, and instances that evade policies by using the identity of another service.
        case policies
    }

    /// Returns one sentence with advice for each finding. Plaintext calls count if they are within `window`.
    package func findings(_ topic: Topic, within window: Duration) -> [String] {
        switch topic {
        case .clear: clearCalls(within: window) { _, _ in true }.map { $0 + "; give it a sidecar" } + outsiders
        case .expiry: expiring
        case .rules: unmatchedRules + unusedPolicies + stored.shadowed
        case .policies:
            misregistered + stored.problems + stored.missingProviders
                + Set(
                    running.filter { !$0.followsStore }.compactMap { report in
                        report.problem.map { "\(report.title) rejected its files and keeps the last valid ones: \($0)" }
                    }
                ).sorted()
        }
    }

    private var misregistered: [String] {
        instances.filter { MutualTLS.isMisregistered(service: $0.service, metadata: $0.metadata) }.map {
            "\($0.service) is registered at \($0.host):\($0.port) with the identity "
                + "\($0.metadata[MutualTLS.metadataKey] ?? ""); give it its own, or start it with --allow-other-account"
        }
    }

    private var outsiders: [String] {
        Dictionary(grouping: instances.filter { !$0.isInMesh }, by: \.service).sorted { $0.key < $1.key }.map {
            let addresses = $0.value.map { "\($0.host):\($0.port)" }.abridged
            return
                "\($0.key) is registered without an identity at \(addresses) and is called in plaintext; give it a sidecar"
        }
    }

    /// Renewal begins halfway through a certificate's lifetime, so with a third left it has been failing for a while.
    private var expiring: [String] {
        let late = running.compactMap { report -> (title: String, left: Double)? in
            guard let certificate = report.certificate else { return nil }
            let left = Double(certificate.expiresAt) - Double(now)
            return left * 3 < max(1, Double(certificate.expiresAt) - Double(certificate.receivedAt))
                ? (report.title, left) : nil
        }
        return Dictionary(late.map { ($0.title, $0.left) }, uniquingKeysWith: min).sorted { $0.key < $1.key }.map {
            let when = $0.value > 0 ? "expires in \(Int64(exactly: $0.value) ?? .max) s" : "has expired"
            return "a certificate of \($0.key) \(when) and is not renewed; see that `apus mesh authority` runs, and "
                + "read the workload's log"
        }
    }

    /// A rule counts as matched if any instance, even a stopped one, matched it in the same version of its policy.
    private var unmatchedRules: [String] {
        let inForce = Set(running.flatMap { $0.policies.map(\.version) })
        let seen = reports.flatMap(\.policies).filter { inForce.contains($0.version) }
        let unmatched = Dictionary(seen.map { ($0.version, Set($0.unmatched)) }) { $0.intersection($1) }
        return unmatched.sorted { $0.key < $1.key }.flatMap { version, rules in
            rules.sorted().map {
                "\(version.prefix { $0 != "@" }) rules[\($0)] has never matched; correct or remove it if it should have"
            }
        }
    }

    private var unusedPolicies: [String] {
        let workloads = Set(running.filter(\.followsStore).map(\.workload))
        return stored.documents.map(\.policy).filter { !workloads.contains(where: $0.selects) }.map {
            "\($0.title) applies to no running workload; check its namespace and selector"
        }
    }
}
