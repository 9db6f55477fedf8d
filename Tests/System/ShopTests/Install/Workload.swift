import Foundation
import TestSupport

/// A Deployment or a StatefulSet of the rendered manifests.
struct Workload: Decodable, Sendable {
    struct Probe: Decodable {
        let path: String
        let port: Int
        let periodSeconds: Int
        let timeoutSeconds: Int64
        let failureThreshold: Int
    }

    struct Mount: Decodable {
        let name: String
        let mountPath: String
        let readOnly: Bool?
        let secret: String?
        let files: [String: String]
    }

    static let script = ForeignProgram.tests.appending(path: "System/ShopTests/Install/manifests.py").path

    let name: String
    let replicas: Int
    /// The headless Service of a StatefulSet.
    let serviceName: String?
    let minReadySeconds: Int
    let graceSeconds: Int
    let user: Int
    let command: [String]
    let environment: [String: String]
    let preStop: [String]?
    let mounts: [Mount]
    let startupProbe: Probe
    let readinessProbe: Probe
    let livenessProbe: Probe

    static func all(of overlay: String) async throws -> [Workload] {
        let lines = try await ForeignProgram(["python3", script, "workloads", overlay]).run().split(separator: "\n")
        return try JSONDecoder().decode([Workload].self, from: Data((lines.last ?? "").utf8))
    }
}
