package import Foundation
import SwiftASN1
import X509

/// A snapshot of the state of a trust domain.
package struct TrustStatus: Sendable {
    /// A root or an intermediate.
    package struct Authority: Sendable {
        /// The SHA-256 of its public key, as in a join token.
        package let pin: String
        package let expires: Date
        package let pem: String

        fileprivate init(_ der: Data) throws {
            let certificate = try Certificate(der: der)
            (pin, expires) = (certificate.pin ?? "", certificate.notValidAfter)
            pem = try certificate.serializeAsPEM().pemString + "\n"
        }
    }

    package let name: String
    package let certificateLife: Duration
    /// The roots, oldest first.
    package let roots: [Authority]
    package let intermediate: Authority
    package let phase: RolloverPhase
    /// How long an authority must run before it advances a rollover to the next phase.
    package let phaseDuration: Duration
    /// The identities of Unix users, sorted by user ID.
    package let users: [(user: UInt32, id: SPIFFEID)]
    private let now: Date

    init(_ record: TrustRecord, now: Int64) throws {
        let trust = record.trust
        (name, certificateLife, phase, phaseDuration) = (trust.domain, trust.life, trust.phase, trust.phaseDuration)
        roots = try trust.roots.map(Authority.init)
        intermediate = try Authority(trust.signer.certificate)
        users = record.users.compactMap { rule in UInt32(rule.key).map { (user: $0, id: rule.value) } }
            .sorted { $0.user < $1.user }
        self.now = Date(seconds: now)
    }

    /// The roots in PEM, for `IdentitySettings.bundleFile`.
    package var bundle: String { roots.map(\.pem).joined() }

    /// Returns a warning for the root and for the intermediate if they expire within `horizon`. Each says what to do.
    package func expiring(within horizon: Duration = .seconds(30 * 86_400)) -> [String] {
        // A root that is being replaced, and its intermediate, need no warning.
        let watched = [("root", roots.last), ("intermediate", phase == .steady ? intermediate : nil)]
        return watched.compactMap { kind, authority in
            guard let authority else { return nil }
            let left = Duration.seconds(authority.expires.timeIntervalSince(now))
            guard left <= horizon else { return nil }
            let when = left > .zero ? "expires in \(left.roughly)" : "expired \(left.roughly) ago"
            return "the \(kind) of \(name) \(when): run `apus mesh rotate \(kind)`"
        }
    }
}
