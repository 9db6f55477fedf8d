import ApusAuthorization
public import ApusCoordination
public import ApusIdentity
public import Foundation
public import Logging
public import ServiceLifecycle

/// Gives the services of a process their identities and policies, without a separate authority.
public struct LocalMesh: Sendable {
    private enum Signer {
        case own(MeshAuthority)
        case outside(WorkloadIdentity)
    }

    private let namespace: String
    private let policyFile: String
    private let signer: Signer
    private let store: any CoordinationStore
    private let logger: Logger

    /// - Parameters:
    ///   - directory: holds the authority's keys and `policy.yaml`. It is created if missing, and processes may share it.
    ///   - defaultPolicies: the YAML that is written to `policy.yaml` if that is missing.
    ///   - proof: gets the identity from `apus mesh authority` instead. It is valid for one member only.
    /// - Throws: `IdentityError` for an unusable proof, or the error of writing to the directory.
    public init(
        namespace: String, directory: URL, defaultPolicies: String, proof: IdentitySettings? = nil,
        store: any CoordinationStore, logger: Logger
    ) throws {
        self.namespace = namespace
        self.store = store
        self.logger = logger
        policyFile = directory.appending(path: "policy.yaml").path(percentEncoded: false)
        signer =
            try proof.map { .outside(try WorkloadIdentity($0, logger: logger)) }
            ?? .own(MeshAuthority(store: store, folder: directory.path(percentEncoded: false), logger: logger))
        if !FileManager.default.fileExists(atPath: policyFile) {
            try FileManager.default.createDirectory(
                at: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            try (defaultPolicies + "\n").write(toFile: policyFile, atomically: true, encoding: .utf8)
        }
    }

    /// The services to run after the store and before the members.
    public var services: [any Service] { if case .own(let authority) = signer { [authority] } else { [] } }

    /// Returns a new member whose account and `app` label are `name`.
    public func member(_ name: String) -> MeshMember {
        let identity: WorkloadIdentity =
            switch signer {
            case .outside(let proven): proven
            case .own(let authority):
                WorkloadIdentity(namespace: namespace, account: name, authority: authority, logger: logger)
            }
        let policy: PolicyGuard = PolicyGuard(
            workload: MeshWorkload(name: name, namespace: namespace), source: .files([policyFile], reportingTo: store),
            logger: logger)
        return MeshMember(identity: identity, policy: policy, logger: logger)
    }
}
