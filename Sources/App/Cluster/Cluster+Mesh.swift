package import ApusApp
package import ApusCoordination
import ApusIdentity
package import ApusMesh
import ApusPrimitives
import Foundation

extension MeshMember: MeshIdentity {
    package func joinHost(_ settings: inout HostSettings) { settings.join(self) }
    package func joinClient(_ settings: inout ServiceClientSettings) { settings.join(self) }
}

extension Cluster {
    static let meshVariable: String = "APUS_MESH"
    static let meshDirectory: String = "mesh"

    package func configureMesh(_ settings: inout RuntimeSettings) throws {
        let variables: AppVariables = settings.variables
        guard try variables.flag(Self.meshVariable) == true else { return }
        if try variables.isStateless, try IdentitySettings(environment: variables.values) == nil {
            throw AppError.invalid(
                "APUS_MESH: with APUS_STATELESS, no directory keeps the keys; set APUS_MESH_AUTHORITY")
        }
        guard variables["APUS_MESH_POLICY"] == nil else {
            throw AppError.invalid("APUS_MESH_POLICY: the policies are in mesh/policy.yaml of the data directory")
        }
        settings.directories.append(Self.meshDirectory)
        settings.operatorTokens = { [settings] in try meshCredentials(for: settings).map { [$0.token] } ?? [] }
    }

    package func openMesh(
        for settings: RuntimeSettings, layout: DataLayout, store: any CoordinationStore, logger: Logger
    ) throws -> ProcessMesh? {
        guard try settings.variables.flag(Self.meshVariable) == true else { return nil }
        let names: [String] = settings.instances.map(\.component)
        return try Self.namingMesh {
            let proof: IdentitySettings? = try IdentitySettings(environment: settings.variables.values)
            let hasPublicHosts: Bool = try hasGateway(in: settings.variables)
            let hasHosts: Bool = names.contains { $0 != RunPlan.gateway }
            let hasPartitions: Bool =
                settings.data.isPartitioned && layout.schemas.contains { names == [$0.name] && $0.partitioning != nil }
            let hasOneHost: Bool = names.count == 1 && !hasPublicHosts && !hasPartitions
            guard proof == nil || !hasHosts || hasOneHost else {
                throw AppError(
                    "the proof in APUS_MESH_… is that of one instance; run one component without partitions here")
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
            let own: MeshMember = mesh.member(
                names.contains(RunPlan.gateway) ? RunPlan.gateway : names.first ?? "command")
            // The members of a proof share its certificate, which only one of them may renew.
            let runsOwn: Bool = proof == nil || !hasHosts
            return (mesh.services + (runsOwn ? [own] : []), own, proof == nil, { mesh.member($0) })
        }
    }

    /// Returns nil without the mesh.
    func meshCredentials(for settings: RuntimeSettings) throws -> MeshCredentials? {
        guard try settings.variables.flag(Self.meshVariable) == true else { return nil }
        return try Self.namingMesh {
            try MeshCredentials(directory: settings.data.directory.appending(path: Self.meshDirectory))
        }
    }

    private static func namingMesh<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try body() } catch { throw AppError("\(meshVariable): \(ErrorText.describe(error))") }
    }
}

extension MeshCredentials {
    /// Returns the lines that show the operator how to connect.
    func instructions(includesControlPlane: Bool) -> String {
        "The console and the operator's routes need the token in \(tokenFile) (Authorization: Bearer …)."
            + (includesControlPlane ? "\n\(commandLineHint)" : "")
    }
}
