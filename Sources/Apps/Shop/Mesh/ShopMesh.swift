import ApusApp
import ApusAuthorization
import ApusCoordination
import ApusIdentity
import ApusMesh
import Foundation
import Logging
import ServiceLifecycle

/// Gives each instance of a process its identity and its policy.
struct ShopMesh: Sendable {
    private enum Signer {
        case own(MeshAuthority)
        /// The process proves who it is to `apus mesh authority`.
        case outside(WorkloadIdentity)
    }

    static let namespace = "shop"

    /// An operator reaches the dashboard's `/internal` routes with curl.
    static let policies = """
        apiVersion: security.istio.io/v1
        kind: PeerAuthentication
        metadata: {name: default, namespace: shop}
        spec: {mtls: {mode: STRICT}}
        ---
        apiVersion: security.istio.io/v1
        kind: PeerAuthentication
        metadata: {name: dashboard, namespace: shop}
        spec:
          selector: {matchLabels: {app: dashboard}}
          mtls: {mode: PERMISSIVE}
        ---
        apiVersion: security.istio.io/v1
        kind: AuthorizationPolicy
        metadata: {name: payment, namespace: shop}
        spec:
          selector: {matchLabels: {app: payment}}
          rules:
            - from: [{source: {principals: [cluster.local/ns/shop/sa/order]}}]
        """

    private let store: any CoordinationStore
    private let logger: Logger
    private let signer: Signer
    private let policyFile: String

    /// - Throws: `AppError`.
    init(_ settings: RunSettings, store: any CoordinationStore, logger: Logger) throws {
        (self.store, self.logger) = (store, logger)
        let folder = settings.data.appending(path: "mesh")
        policyFile = folder.appending(path: "policy.yaml").path(percentEncoded: false)
        do {
            let proof = try IdentitySettings(environment: ProcessInfo.processInfo.environment)
            guard proof == nil || settings.names.count == 1 else {
                throw AppError("the proof in APUS_MESH_… is that of one instance; use --only")
            }
            signer =
                try proof.map { .outside(try WorkloadIdentity($0, logger: logger)) }
                ?? .own(MeshAuthority(store: store, folder: folder.path(percentEncoded: false), logger: logger))
            try DataDirectory(.shop, at: folder)
            if !FileManager.default.fileExists(atPath: policyFile) {
                try (Self.policies + "\n").write(toFile: policyFile, atomically: true, encoding: .utf8)
            }
        } catch {
            throw AppError("--mesh: \(error)")
        }
    }

    var services: [any Service] { if case .own(let authority) = signer { [authority] } else { [] } }

    func member(_ part: ShopPart) -> MeshMember {
        let identity =
            switch signer {
            case .outside(let proven): proven
            case .own(let authority):
                WorkloadIdentity(
                    namespace: Self.namespace, account: part.rawValue, authority: authority, logger: logger)
            }
        return MeshMember(
            identity: identity,
            policy: PolicyGuard(
                workload: MeshWorkload(name: part.rawValue, namespace: Self.namespace),
                source: .files([policyFile], reportingTo: store), logger: logger),
            logger: logger)
    }
}
