import ApusAuthorization
public import ApusHTTP
public import ApusIdentity
import ApusObservability
import ApusPrimitives
public import Logging
public import ServiceLifecycle

/// A workload in the mesh: its certificate and its policy, kept current while it runs.
///
/// ```swift
/// let member = try MeshMember("payment", store: store)
/// hostSettings.join(member)     // the host runs it
/// clientSettings.join(member)
/// ```
public final class MeshMember: Service {
    public let identity: WorkloadIdentity
    public let policy: PolicyGuard
    /// The TLS identity of this member, for `GatewaySettings.mutualTLS`.
    public let tls: MutualTLS
    private let otherAccount = Locked(false)

    /// Whether the workload may register as a service whose name is not the account of its identity; otherwise its host
    /// or sidecar fails to start. Set it before the member joins a host.
    public var allowsOtherAccount: Bool {
        get { otherAccount.withLock { $0 } }
        set { otherAccount.withLock { $0 = newValue } }
    }

    public init(identity: WorkloadIdentity, policy: PolicyGuard, logger: Logger = Logger(label: "apus.mesh")) {
        let logger: Logger = logger.lateBound
        (self.identity, self.policy, tls) = (identity, policy, MutualTLS(logger: logger))
        policy.providers.tls.withLock { [tls] in $0 = tls }
        identity.onChange { [tls] certificate in
            guard Self.mismatch(certificate.id, policy.workload) == nil else {
                return logger.error(
                    "a certificate for another namespace is not used", metadata: ["id": "\(certificate.id)"])
            }
            guard tls.adopt(certificate, logger: logger) else { return }
            policy.note(identity: certificate.id.description, expires: certificate.expires)
        }
    }

    /// Renews the certificate and follows the policy, until graceful shutdown or cancellation.
    ///
    /// - Throws: `IdentityError` if the workload's proof is rejected; an error for policy files that are invalid at
    ///   startup; `MeshError` for a certificate of another namespace.
    public func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.identity.run() }
            group.addTask { try await self.policy.run() }
            group.addTask {
                do { try await self.waitUntilReady() } catch let error as MeshError { throw error } catch {
                    // Any other error is also thrown by one of the two tasks above.
                }
            }
            for try await _ in group {}
        }
    }

    /// Waits until the member has a certificate and its policies.
    ///
    /// - Throws: as `run`; `CancellationError`.
    public func waitUntilReady() async throws {
        try await identity.waitForCertificate()
        if let error = identity.certificate.flatMap({ Self.mismatch($0.id, policy.workload) }) { throw error }
        // Without this check, the workload would register without an identity and be called in plaintext.
        guard tls.identity != nil else { throw MeshError("the first certificate cannot be used; the log says why") }
        try await policy.waitUntilLoaded()
    }

    /// Returns an error if the namespaces differ, since the wrong namespace's policies would not protect the workload.
    private static func mismatch(_ id: SPIFFEID, _ workload: MeshWorkload) -> MeshError? {
        guard id.namespace != workload.namespace else { return nil }
        return MeshError(
            "the certificate is for \(id), but \(workload.name) runs in the namespace \(workload.namespace); "
                + "change its namespace, or give it a proof for this one")
    }
}

/// The reason why a workload cannot join the mesh.
public struct MeshError: Error, CustomStringConvertible {
    /// The reason, and what the operator can change.
    public let description: String

    init(_ description: String) { self.description = description }
}
