import ApusCoordination
import ApusEtcd
import ApusHosting
import ApusMesh
import ApusRPC
import Foundation
import Hummingbird
import Logging

/// A service that joins the mesh without a sidecar. It reports its caller's identity, and calls other services.
@main
struct Meshed {
    static func main() async throws {
        let store = try EtcdStore.fromEnvironment()
        let member = try MeshMember("meshed", store: store)
        var (hosting, calling) = (HostSettings.environment, ServiceClientSettings())
        hosting.join(member)
        calling.join(member)

        let directory = ServiceDirectory(store: store, logger: Logger(label: "directory"))
        let client = ServiceClient(directory: directory, settings: calling)
        let host = ServiceHost("meshed", store: store, settings: hosting, services: [directory]) { router in
            router.get("/{path}") { request, _ in "meshed \(request.uri.path) \(CallingWorkload.id ?? "nobody")" }
            router.get("/call/{service}/{path}") { _, context in
                let request = ServiceRequest("GET", "/" + (try context.parameters.require("path")))
                let response = try await client.send(request, to: try context.parameters.require("service"))
                return "\(response.status) \(String(decoding: response.body, as: UTF8.self))"
            }
        }
        try await host.runService(beside: [store])
    }
}
