import ApusPrimitives
import Foundation
import NIOCore

/// Chooses ports for servers that listen later.
///
/// A process holds its 128 most recent reservations until it ends. On Linux, other processes respect them too.
package enum LoopbackPorts: Sendable {
    /// Below the range of ephemeral ports: an outgoing connection could take the port of a process that is about to restart,
    /// and a client that connects to a dead process there could connect to itself.
    private static let range = 20_000..<32_000
    private static let maxMisses = 100
    /// Each reservation takes a file descriptor, and `apus dev` asks for new ports after every build.
    private static let maxReservations: Int = 128
    /// The reservations, oldest first.
    private static let reservations: Locked<[PortReservation]> = Locked([])

    /// Reserves and returns different ports from 20000 to 31999 that were neither in use nor reserved.
    ///
    /// - Parameter taken: ports that are assigned to servers that may not be listening yet.
    /// - Throws: `DeploymentError` if it finds fewer than `count`.
    package static func free(_ count: Int, but taken: Set<Int> = []) throws(DeploymentError) -> [Int] {
        var ports: [Int] = []
        for _ in 0..<(maxMisses + count) where ports.count < count {
            let port = Int.random(in: range)
            if !ports.contains(port), !taken.contains(port), reserveIfFree(port) { ports.append(port) }
        }
        guard ports.count == count else {
            throw DeploymentError(.failed, "no free ports between \(range.lowerBound) and \(range.upperBound - 1)")
        }
        return ports
    }

    /// Keeps `free` from choosing ports that come from elsewhere, such as a flag or a file. It ignores numbers that
    /// `free` never returns, and does not check whether a port is in use.
    package static func reserve(_ ports: [Int]) {
        reservations.withLock { held in
            for port in ports where range.contains(port) {
                let earlier: Int? = held.firstIndex { $0.port == port }
                add(earlier.map { held.remove(at: $0) } ?? PortReservation(port), to: &held)
            }
        }
    }

    private static func reserveIfFree(_ port: Int) -> Bool {
        reservations.withLock { held in
            guard !held.contains(where: { $0.port == port }) else { return false }
            let reservation: PortReservation = PortReservation(port)
            guard !reservation.isContested, !isInUse(port) else { return false }
            add(reservation, to: &held)
            return true
        }
    }

    private static func add(_ reservation: PortReservation, to held: inout [PortReservation]) {
        if held.count == maxReservations { held.removeFirst() }
        held.append(reservation)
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
