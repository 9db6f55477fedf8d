import ApusAuthorization
import ApusResilience
import ApusSecurity
import Logging

/// The compiled policies of a workload.
final class Enforcement: Sendable {
    let peers: PeerModes
    let tokens: TokenGate
    let guardedPaths: [GuardedPath]
    /// Nil without `CUSTOM` policies.
    let external: ExternalGate?
    private let authorizer: Authorizer
    private let noMatch: MeshVerdict.Denial
    /// The ledger's entry for each rule of the authorizer, so that recording a match needs no lookup by name.
    let ledgerEntries: [WorkloadLedger.RuleEntry]

    /// - Parameter previous: its keys and verified tokens are reused for unchanged rules.
    init(
        _ documents: [MeshDocument], for workload: MeshWorkload, trustDomain: String, after previous: Enforcement?,
        time: TimeSource, clock: WallClock, logger: Logger
    ) {
        let policies = documents.map(\.policy)
        peers = PeerModes(policies, for: workload)
        tokens = TokenGate(policies, after: previous?.tokens, time: time, clock: clock, logger: logger)
        authorizer = Authorizer(policies, for: workload, trustDomain: trustDomain)
        external = ExternalGate(policies, authorizer: authorizer)
        guardedPaths = GuardedPath.all(of: authorizer)
        noMatch = .init(
            status: 403, rule: "no rule of \(authorizer.allowPolicies.abridged)",
            message: "RBAC: access denied: no ALLOW policy matches")
        let versions = Dictionary(documents.map { ($0.policy.title, $0.version) }) { first, _ in first }
        ledgerEntries = authorizer.rules.map { .init(policy: versions[$0.policy] ?? $0.policy, index: $0.index) }
    }

    func authorize(_ facts: RequestFacts, log: DecisionLog, ledger: WorkloadLedger) -> MeshVerdict {
        let decision = authorizer.decide(facts)
        let outcome = decision.enforced
        if let rule = outcome.rule { ledger.noteMatch(ledgerEntries[rule]) }
        if let rule = decision.audit {
            ledger.noteMatch(ledgerEntries[rule])
            log.note(.audited, facts.request, rule: authorizer.rules[rule].name)
        }
        if let shadow = decision.dryRun {
            if let rule = shadow.rule, rule != outcome.rule { ledger.noteMatch(ledgerEntries[rule]) }
            if shadow.isAllowed != outcome.isAllowed {
                let rule =
                    shadow.rule.map { authorizer.rules[$0].name }
                    ?? "no rule of \(authorizer.dryRunAllowPolicies.abridged)"
                log.note(shadow.isAllowed ? .wouldAllow : .wouldDeny, facts.request, rule: rule)
            }
        }
        if outcome.isAllowed {
            log.countAllowed()
            return .allow(facts.admission)
        }
        return log.reject(facts.request, denial(by: outcome.rule))
    }

    /// Returns the denial of an RPC call by the paths of its method, or nil if they allow it.
    ///
    /// - Parameter sent: the call as it arrived.
    func denial(of paths: [(facts: RequestFacts, isREST: Bool)], sent: RequestFacts) -> MeshVerdict.Denial? {
        if let rule = authorizer.bypassedCustomRule(paths: paths, sent: sent) { return denial(by: rule) }
        let outcome = authorizer.decide(paths: paths)
        return outcome.isAllowed ? nil : denial(by: outcome.rule)
    }

    private func denial(by rule: Int?) -> MeshVerdict.Denial {
        guard let name = rule.map({ authorizer.rules[$0].name }) else { return noMatch }
        return .init(status: 403, rule: name, message: "RBAC: access denied by \(name)")
    }
}

extension MeshRequest.HTTP {
    /// The normalized path; nil for a request that Istio rejects with 400.
    var normalizedPath: RequestPath? {
        method.utf8.contains { $0 &- UInt8(ascii: "a") < 26 } ? nil : RequestPath(path)
    }
}

extension MeshVerdict.Denial {
    static let malformed = Self(
        status: 400, rule: "normalization",
        message: "the method must be in upper case, and the path must begin with / and have no %00, # or nested escape")
}

extension [String] {
    /// The first few elements, for a line that must stay short.
    var abridged: String {
        let shown = 10
        return prefix(shown).joined(separator: ", ") + (count > shown ? " and \(count - shown) more" : "")
    }
}
