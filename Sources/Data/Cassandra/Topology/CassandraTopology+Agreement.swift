import ApusPrimitives
import ApusResilience
import Foundation
import Logging

extension CassandraTopology {
    /// The maximum number of nodes that are asked for the time if the first disagrees with the local clock.
    private static let maxWitnesses = 3

    func setClock(by control: CassandraConnection, among nodes: [HostPort]) async {
        var leads: [Int64] = []
        if let lead = await lead(of: control) { leads.append(lead) }
        if let lead = leads.first, lead.magnitude > WriteClock.tolerance, nodes.count > 1 {
            for endpoint in nodes.filter({ $0 != control.endpoint }).prefix(Self.maxWitnesses - 1) {
                guard let witness = try? await dialer.connect(to: endpoint) else { continue }
                if witness.endpoint != control.endpoint, let lead = await self.lead(of: witness) { leads.append(lead) }
                witness.close()
            }
            // One disagreeing node does not show which clock is wrong.
            if leads.count == 1 { leads = [] }
        }
        let correction = clock.withLock { $0.set(to: Self.wallClock, leads: leads, at: TimeSource.continuous.now()) }
        guard correction != 0 else { return }
        logger.warning(
            "this machine's clock differs from Cassandra's; writes are stamped by the latter",
            metadata: ["difference": "\(DurationText.rounded(.microseconds(correction)))"])
    }

    /// Waits until the nodes that are up have the schema that `coordinator` has, so that the next statement finds it anywhere.
    ///
    /// - Returns: false if they did not in time.
    func awaitSchema(of coordinator: CassandraConnection, until deadline: Deadline) async -> Bool {
        prepared.withLock { $0.removeAll() }
        let agreed: Void? = try? await deadline.run { [self] in
            while true {
                let own = try await coordinator.rows("SELECT schema_version FROM system.local WHERE key = 'local'")
                let up = nodes.filter { $0.probe() }.map(\.endpoint)
                let others = try await coordinator.peers().filter { up.contains($0.endpoint) }
                if others.allSatisfy({ $0.row["schema_version"] == own.first?["schema_version"] }) { break }
                try await TimeSource.continuous.sleep(for: .milliseconds(100))
            }
            try await refresh().value
        }
        return agreed != nil
    }

    private static var wallClock: Int64 { Int64(Date().timeIntervalSince1970 * 1e6) }

    /// Returns a lower bound on how many microseconds the node's clock is ahead, or behind if it is negative.
    private func lead(of connection: CassandraConnection) async -> Int64? {
        let before = Self.wallClock
        let rows = try? await dialer.limited {
            try await connection.rows("SELECT toUnixTimestamp(now()) FROM system.local WHERE key = 'local'")
        }
        guard case .integer(let milliseconds) = rows?.first?.values.first, (0..<1 << 50).contains(milliseconds) else {
            return nil
        }
        let theirs = milliseconds * 1_000
        return theirs - min(max(theirs, before), Self.wallClock)
    }
}
