import ApusAuthorization
public import ApusCoordination
import ApusIdentity
import ApusObservability
public import Foundation
public import Logging

extension MeshMember {
    /// A workload as its environment describes it: the proof as for `IdentitySettings`, and `APUS_MESH_POLICY`, paths with commas
    /// between, in place of the policies of the store. `APUS_MESH_ALLOW_OTHER_ACCOUNT=1` sets `allowsOtherAccount`.
    ///
    /// - Parameter labels: what selectors of policies look at; `app` is `name` unless they have it.
    /// - Throws: `MeshError` or `IdentityError`, for a proof that is missing or cannot work.
    public convenience init(
        _ name: String, namespace: String = "default", labels: [String: String] = [:], store: any CoordinationStore,
        environment: [String: String] = ProcessInfo.processInfo.environment, logger: Logger = Logger(label: "apus.mesh")
    ) throws {
        let logger: Logger = logger.lateBound
        guard let settings = try IdentitySettings(environment: environment) else {
            throw MeshError("\(name) has no proof of who it is: set APUS_MESH_TOKEN to what `apus mesh token` prints")
        }
        let paths = (environment["APUS_MESH_POLICY"] ?? "").split(separator: ",").map {
            $0.trimmingCharacters(in: .whitespaces)
        }
        self.init(
            identity: try WorkloadIdentity(settings, logger: logger),
            policy: PolicyGuard(
                workload: MeshWorkload(name: name, namespace: namespace, labels: labels),
                source: paths.isEmpty ? .store(store) : .files(paths, reportingTo: store), logger: logger),
            logger: logger)
        allowsOtherAccount = ["1", "true"].contains(environment["APUS_MESH_ALLOW_OTHER_ACCOUNT"])
    }
}
