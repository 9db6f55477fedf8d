import ApusPrimitives
import Foundation
import NIOCore

/// Finds ports that nobody listens on.
public enum LoopbackPorts: Sendable {
    /// Below the range of ephemeral ports: an outgoing connection could take the port of a process that is about to restart,
    /// and a client that connects to a dead process there could connect to itself.
    private static let range = 20_000..<32_000
    private static let maxMisses = 100

    /// All different.
    ///
    /// - Parameter taken: ports that are promised to somebody who may not listen yet.
    public static func free(_ count: Int, but taken: Set<Int> = []) throws(DeploymentError) -> [Int] {
        var ports: [Int] = []
        for _ in 0..<(maxMisses + count) where ports.count < count {
            let port = Int.random(in: range)
            if !ports.contains(port), !taken.contains(port), !isInUse(port) { ports.append(port) }
        }
        guard ports.count == count else {
            throw DeploymentError(.failed, "no free ports between \(range.lowerBound) and \(range.upperBound - 1)")
        }
        return ports
    }

    static func isInUse(_ port: Int) -> Bool { bindError(port) == EADDRINUSE }

    /// Returns the `errno` of binding the port, or nil if that succeeds.
    package static func bindError(_ port: Int) -> Int32? {
        let descriptor = socket(AF_INET, SocketType.stream | SocketType.closeOnExec, 0)
        defer { close(descriptor) }
        var isOn: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
        let address = try? SocketAddress(ipAddress: "127.0.0.1", port: port)
        return address?.withSockAddr { bind(descriptor, $0, socklen_t($1)) } == 0 ? nil : errno
    }
}
