import ApusConsole
import ApusHealing
import ApusPrimitives

/// Polls the change timeline independently of evaluation. A poll is several requests to the control plane, and is slowest
/// during an incident, so an evaluation that waited for it could not verify a remediation.
final class ChangeFollower: Sendable {
    private static let pollTimeout = Duration.seconds(15)
    /// An evaluation waits for a poll for at most `maxWaits` times `waitInterval`.
    private static let waitInterval = Duration.milliseconds(20)
    private static let maxWaits = 10

    private let changeManager: ChangeManager
    private let requests = AsyncStream.makeStream(of: Int64.self, bufferingPolicy: .bufferingNewest(1))
    private let latest = Locked<(asOf: Int64, changes: [Change])>((.min, []))

    init(_ changeManager: ChangeManager) { self.changeManager = changeManager }

    /// Polls on request until it is cancelled.
    func run() async {
        for await time in requests.stream {
            guard let changes = await changeManager.entries(within: Self.pollTimeout)?.compactMap(Change.init) else {
                continue
            }
            latest.withLock { $0 = (time, changes) }
        }
    }

    /// Requests a poll, waits briefly for it, and returns the latest complete result.
    func changes(at time: Int64) async -> (asOf: Int64, changes: [Change]) {
        requests.continuation.yield(time)
        for _ in 0..<Self.maxWaits where latest.withLock({ $0.asOf }) != time {
            try? await Task.sleep(for: Self.waitInterval)
        }
        return latest.withLock { $0 }
    }
}
