import ApusPrimitives
import ApusRuntime
public import ServiceLifecycle

/// Finds the new rows of a table whose IDs sort by time, at no cost to the transactions that write them.
///
/// A row is committed some time after its ID was created, so there are three independent passes. One looks back a second, every
/// 100 ms. One looks back a minute, every 10 s. One reads all rows, at the start, every 10 minutes and after a resharding.
public final class RowSweep: Sendable {
    /// Handles up to `pageRows` rows after an ID, and returns their IDs in order. It sees each row many times, also concurrently.
    public typealias Page = @Sendable (_ after: String) async throws -> [String]

    /// The interval of the most frequent pass.
    public static let interval: Duration = .milliseconds(100)
    /// The number of rows in a full page. A shorter page ends the pass.
    public static let pageRows: Int = 256

    /// How far it looks back from the start of its last pass, in milliseconds; nil for all rows.
    private let reach: Int64?
    private let clock: WallClock
    private let firstID: @Sendable (Int64) -> String
    private let page: Page
    /// A pass that has failed resumes at `after`.
    private let state: Locked<(began: Int64, after: String?)> = Locked((.max, nil))

    init(reach: Int64?, clock: WallClock, firstID: @escaping @Sendable (Int64) -> String, page: @escaping Page) {
        self.reach = reach
        self.clock = clock
        self.firstID = firstID
        self.page = page
    }

    /// Returns the services that run the passes. A page that throws is logged, and repeated within a second.
    ///
    /// - Parameters:
    ///   - name: the subject of log lines.
    ///   - firstID: gets milliseconds since 1970, and returns a text that sorts just before all IDs from that time on.
    public static func services(
        _ name: String, of app: ComponentContext, firstID: @escaping @Sendable (Int64) -> String, page: @escaping Page
    ) -> [any Service] {
        let passes: [(Int64?, Duration)] = [(1_000, interval), (60_000, .seconds(10)), (nil, .seconds(600))]
        return passes.map { reach, interval -> any Service in
            let sweep: RowSweep = RowSweep(reach: reach, clock: app.clock, firstID: firstID, page: page)
            if reach == nil, let partition = app.partition {
                return PartitionSweep(of: partition).service(name, every: interval, logger: app.logger) {
                    try await sweep.pass()
                }
            }
            return PeriodicWork(
                name: name, pause: { sweep.state.withLock { $0.after == nil } ? interval : min(interval, .seconds(1)) },
                logger: app.logger
            ) { try await sweep.pass() }
        }
    }

    func pass() async throws {
        let now = clock.milliseconds
        var after = state.withLock { state in
            if let after = state.after { return after }
            let start = reach.map { firstID(min(now, state.began) - $0) } ?? ""
            state = (now, start)
            return start
        }
        while case let ids = try await page(after), ids.count == Self.pageRows {
            after = ids[ids.count - 1]
            state.withLock { $0.after = after }
        }
        state.withLock { $0.after = nil }
    }
}
