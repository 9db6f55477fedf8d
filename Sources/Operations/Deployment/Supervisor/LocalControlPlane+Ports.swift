import ApusPrimitives
import ApusStorage
package import Foundation

extension LocalControlPlane {
    /// The ports of the nodes. They must not change, because the nodes know each other by their addresses.
    package struct Ports: Codable, Sendable, Equatable {
        let clients: [Int]
        let peers: [Int]

        /// Takes one client port and one peer port for each node.
        package init(clients: [Int], peers: [Int]) {
            self.clients = clients
            self.peers = peers
        }

        /// Returns the ports in the directory's `ports.json`. The first call chooses free ones and creates the file.
        /// Every call reserves them in `LoopbackPorts`.
        ///
        /// - Throws: `DeploymentError` if `count` is below 1, or the file is unusable or for another number of nodes.
        package static func kept(in directory: URL, count: Int) throws -> Ports {
            guard count > 0 else { throw DeploymentError(.invalid, "a control plane needs at least one node") }
            let file: String = directory.appending(path: "ports.json").path(percentEncoded: false)
            do {
                if let data = FileManager.default.contents(atPath: file) {
                    let ports: Ports = try JSONDecoder().decode(Ports.self, from: data)
                    guard ports.clients.count == count, ports.peers.count == count else {
                        throw CocoaError(.coderInvalidValue)
                    }
                    LoopbackPorts.reserve(ports.clients + ports.peers)
                    return ports
                }
                let free: [Int] = try LoopbackPorts.free(2 * count)
                let ports: Ports = Ports(clients: Array(free[..<count]), peers: Array(free[count...]))
                try FileManager.default.createDirectory(
                    at: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
                try DiskFolder.replace(fileAt: file, with: Array(JSONEncoder().encode(ports)))
                return ports
            } catch {
                throw error as? DeploymentError
                    ?? DeploymentError(
                        .failed, "cannot read or write the nodes' ports in \(file): \(ErrorText.describe(error))")
            }
        }
    }
}
