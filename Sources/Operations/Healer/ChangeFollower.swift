import ApusConsole
import ApusHealing
import ApusPrimitives

/// Reads the timeline of changes beside the looks. A reading is several requests to the control plane, one after the other,
/// and takes longest when the system is in trouble: a look that waited for it could not check a remedy meanwhile.
final class ChangeFollower: Sendable {
    private static let patience = Duration.seconds(15)
    /// A look waits for a reading for at most `glances` times `glance`.
    private static let glance = Duration.milliseconds(20)
    private static let glances = 10

    private let desk: ChangeDesk
    private let requests = AsyncStream.makeStream(of: Int64.self, bufferingPolicy: .bufferingNewest(1))
    private let latest = Locked<(asOf: Int64, changes: [Change])>((.min, []))

    init(_ desk: ChangeDesk) { self.desk = desk }

    /// Until it is cancelled.
    func run() async {
        for await time in requests.stream {
            guard let changes = await desk.entries(within: Self.patience)?.compactMap(Change.init) else { continue }
            latest.withLock { $0 = (time, changes) }
        }
    }

    /// Asks for a reading, and returns the last one that is complete.
    func changes(at time: Int64) async -> (asOf: Int64, changes: [Change]) {
        requests.continuation.yield(time)
        for _ in 0..<Self.glances where latest.withLock({ $0.asOf }) != time { try? await Task.sleep(for: Self.glance) }
        return latest.withLock { $0 }
    }
}
