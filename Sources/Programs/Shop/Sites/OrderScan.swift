import ApusApp
import ApusPrimitives
import ApusSecurity
import ApusSites
import ServiceLifecycle

/// Finds the orders to replicate by their IDs, which sort by time. That costs the transactions of an order nothing.
///
/// An order is committed some time after its ID was created, so three scans run independently. One looks back a second, every
/// 100 ms. One looks back a minute, every 10 s. One reads all orders, at the start and every 10 minutes.
final class OrderScan: Sendable {
    /// Handles up to `pageRows` orders after an ID, and returns their IDs in order. It sees each order many times, also concurrently.
    typealias Page = @Sendable (_ after: String) async throws -> [String]

    /// The interval of the most frequent scan.
    static let interval: Duration = .milliseconds(100)
    /// The number of orders in a full page. A shorter page ends the pass.
    static let pageRows: Int = 256

    /// How far it looks back from the start of its last pass, in milliseconds; nil for all orders.
    private let reach: Int64?
    private let clock: WallClock
    private let page: Page
    /// A pass that has failed resumes at `after`.
    private let state: Locked<(began: Int64, after: String?)> = Locked((.max, nil))

    init(reach: Int64?, clock: WallClock, page: @escaping Page) {
        self.reach = reach
        self.clock = clock
        self.page = page
    }

    /// Returns the services that run the scans. A page that throws is logged, and repeated within a second.
    static func services(at site: LocalSite, in app: ComponentContext, page: @escaping Page) -> [any Service] {
        let scans: [(Int64?, Duration)] = [(1_000, interval), (60_000, .seconds(10)), (nil, .seconds(600))]
        return scans.map { reach, interval -> any Service in
            let scan = OrderScan(reach: reach, clock: app.clock, page: page)
            return PeriodicWork(
                name: "replicating orders", pause: { scan.hasFailed ? min(interval, .seconds(1)) : interval },
                logger: app.logger, work: site.whileActive { try await scan.pass() })
        }
    }

    private var hasFailed: Bool { state.withLock { $0.after != nil } }

    func pass() async throws {
        let now: Int64 = clock.milliseconds
        var after: String = state.withLock { state in
            if let after = state.after { return after }
            let start: String = reach.map { Identifiers.first(at: min(now, state.began) - $0) } ?? ""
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
