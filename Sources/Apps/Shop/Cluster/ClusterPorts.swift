import ApusApp
import ApusDeployment
import Foundation

/// The ports of the control plane's nodes. They are chosen once: a node is known to the others by its address.
struct ClusterPorts: Codable, Sendable, Equatable {
    let clients: [Int]
    let peers: [Int]

    /// Those that the folder has, or new ones.
    ///
    /// - Throws: `AppError`, `DeploymentError`.
    static func kept(in folder: URL, count: Int) throws -> ClusterPorts {
        let file = folder.appending(path: "ports.json")
        do {
            if let data = FileManager.default.contents(atPath: file.path(percentEncoded: false)) {
                let ports = try JSONDecoder().decode(ClusterPorts.self, from: data)
                guard ports.clients.count == count, ports.peers.count == count else {
                    throw CocoaError(.coderInvalidValue)
                }
                return ports
            }
            let free = try LoopbackPorts.free(2 * count)
            let ports = ClusterPorts(clients: Array(free[..<count]), peers: Array(free[count...]))
            try DataDirectory(.shop, at: folder).write(Array(JSONEncoder().encode(ports)), to: file.lastPathComponent)
            return ports
        } catch let failure as DeploymentError {
            throw failure
        } catch {
            throw AppError(
                "cannot read or write the nodes' ports in \(file.path(percentEncoded: false)): \(error)")
        }
    }
}
