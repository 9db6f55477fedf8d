package import ApusPrimitives

/// Decides on which connections one endpoint is probed.
///
/// A lost packet stalls its whole connection, so probes alternate between two. While both are silent, new ones are
/// opened too: after a partition these succeed immediately, whereas TCP is still backing off on the old ones.
package struct ProbeSchedule: Sendable {
    package enum Action: Sendable, Equatable {
        /// Send a probe, on a new connection if the number is new. Report the result with `answered` or `failed`.
        case probe(connection: Int)
        case close(connection: Int)
    }

    private struct Connection: Sendable {
        let number: Int
        /// The time of its last response, or of its opening.
        var time: MonotonicTime
        var hasResponded = false
        var pending = 1
    }

    private static let steadyConnections = 2
    private static let maxPending = 4

    private let timing: SiteTiming
    private var connections: [Connection] = []
    private var opened = 0
    private var rotation = 0

    package init(timing: SiteTiming = SiteTiming()) {
        self.timing = timing
    }

    /// Returns the next actions; call it once per `SiteTiming.interval`. It opens at most one connection, and closes
    /// any that has had no response for twice `SiteTiming.silence`.
    package mutating func tick(at now: MonotonicTime, latency: Duration?) -> [Action] {
        let timeout = timing.responseTimeout(latency: latency)
        let prompt = connections.filter { $0.hasResponded && now - $0.time <= timeout }.prefix(Self.steadyConnections)
        let closing = connections.filter { connection in
            let isSpare = prompt.count == Self.steadyConnections && !prompt.contains { $0.number == connection.number }
            return isSpare || now - connection.time > timing.silence * 2
        }.map(\.number)
        connections.removeAll { closing.contains($0.number) }
        var actions = closing.map { Action.close(connection: $0) }

        let usable = connections.indices.filter {
            connections[$0].hasResponded && connections[$0].pending < Self.maxPending
        }
        if !usable.isEmpty {
            rotation += 1
            let next = usable[rotation % usable.count]
            connections[next].pending += 1
            actions.append(.probe(connection: connections[next].number))
        }
        let viable = connections.count {
            now - $0.time <= ($0.hasResponded ? timeout : timing.responseTimeout(latency: nil))
        }
        if viable < Self.steadyConnections {
            opened += 1
            connections.append(Connection(number: opened, time: now))
            actions.append(.probe(connection: opened))
        }
        return actions
    }

    package mutating func answered(connection number: Int, at now: MonotonicTime) {
        guard let index = connections.firstIndex(where: { $0.number == number }) else { return }
        (connections[index].time, connections[index].hasResponded) = (now, true)
        connections[index].pending -= 1
    }

    /// Forgets a failed connection, which the caller must close.
    package mutating func failed(connection number: Int) {
        connections.removeAll { $0.number == number }
    }
}
