package import ApusApp
package import ApusCoordination
import ApusIdentity
package import ApusMesh
import Foundation
import ServiceLifecycle

extension MeshMember: MeshIdentity {
    package func joinHost(_ settings: inout HostSettings) { settings.join(self) }
    package func joinClient(_ settings: inout ServiceClientSettings) { settings.join(self) }
}

extension Cluster {
    static let meshVariable: String = "APUS_MESH"
    static let meshDirectory: String = "mesh"

    package func openMesh(
        for settings: RuntimeSettings, layout: DataLayout, store: any CoordinationStore, logger: Logger
    ) throws -> ProcessMesh? {
        guard try settings.variables.flag(Self.meshVariable) == true else { return nil }
        let names: [String] = settings.instances.map(\.component)
        return try Self.namingMesh {
            let proof: IdentitySettings? = try IdentitySettings(environment: settings.variables.values)
            let hasPublicHosts: Bool = try routes == nil && hasGateway(in: settings.variables)
            guard proof == nil || names == [RunPlan.gateway] || (names.count == 1 && !hasPublicHosts && !settings.data.isPartitioned) else {
                throw AppError("the proof in APUS_MESH_… is that of one instance; run one component without partitions here")
            }
            let directory: URL = settings.data.directory.appending(path: Self.meshDirectory)
            try DataDirectory(layout, at: directory)
            let strict: String = """
                apiVersion: security.istio.io/v1
                kind: PeerAuthentication
                metadata: {name: default, namespace: \(layout.application)}
                spec: {mtls: {mode: STRICT}}
                """
            let mesh = try LocalMesh(
                namespace: layout.application, directory: directory,
                defaultPolicies: ([strict] + meshPolicies).joined(separator: "\n---\n"), proof: proof, store: store,
                logger: logger)
            let own: MeshMember = mesh.member(names.contains(RunPlan.gateway) ? RunPlan.gateway : names[0])
            // The members of a proof share its certificate, which only one of them may renew.
            let runsOwn: Bool = proof == nil || names == [RunPlan.gateway]
            return (mesh.services + (runsOwn ? [own] : []), own, proof == nil, { mesh.member($0) })
        }
    }

    /// Returns nil without the mesh. The processes of a cluster share one certificate, also on an outside control plane.
    static func meshCredentials(for settings: RuntimeSettings, isCluster: Bool = false) throws -> MeshCredentials? {
        guard try settings.variables.flag(meshVariable) == true else { return nil }
        return try namingMesh {
            try MeshCredentials(
                directory: settings.data.directory.appending(path: meshDirectory),
                createsCertificate: isCluster || settings.controlPlane == nil)
        }
    }

    private static func namingMesh<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try body() } catch { throw AppError("\(meshVariable): \(error)") }
    }
}

extension MeshCredentials {
    /// Returns the lines that tell the operator how to get in.
    func instructions(includesControlPlane: Bool) -> String {
        "The console and the operator's routes need the token in \(tokenFile) (Authorization: Bearer …)."
            + (commandLineHint(includesControlPlane: includesControlPlane).map { "\n\($0)" } ?? "")
    }
}
