import ApusApp
import ApusPrimitives
import ApusResilience
import ApusSecurity
import ServiceLifecycle

/// Finds new rows by their IDs, which begin with the time, so that whoever writes them need not know of sites.
///
/// A row is committed some time after its ID was made. So one pass follows the clock closely, one looks back a minute, and one
/// goes through everything; none waits for another.
final class RowSweep: Sendable {
    /// Deals with up to `pageRows` rows after an ID, and returns their IDs in order.
    typealias Page = @Sendable (_ after: String) async throws -> [String]

    static let pause = Duration.milliseconds(100)
    static let pageRows = 256

    /// How far it looks back from the start of its last pass, in milliseconds; nil for all rows.
    private let reach: Int64?
    private let clock: WallClock
    private let page: Page
    /// `after` is where a pass that failed goes on.
    private let state = Locked<(began: Int64, after: String?)>((.max, nil))

    private init(reach: Int64?, clock: WallClock, page: @escaping Page) {
        (self.reach, self.clock, self.page) = (reach, clock, page)
    }

    static func services(_ name: String, of platform: ShopPlatform, page: @escaping Page) -> [any Service] {
        let passes: [(reach: Int64?, pause: Duration)] = [(1_000, pause), (60_000, .seconds(10)), (nil, .seconds(600))]
        return passes.map { reach, pause -> any Service in
            let sweep = RowSweep(reach: reach, clock: platform.clock, page: page)
            if reach == nil, let partition = platform.partition {
                return PartitionSweep(of: partition).service(name, every: pause, logger: platform.logger) {
                    try await sweep.pass()
                }
            }
            return PeriodicWork(
                name: name, pause: { sweep.state.withLock { $0.after == nil } ? pause : min(pause, .seconds(1)) },
                time: .continuous, logger: platform.logger
            ) { try await sweep.pass() }
        }
    }

    private func pass() async throws {
        let now = clock.milliseconds
        var after = state.withLock { state in
            if let after = state.after { return after }
            let start = reach.map { Identifiers.first(at: min(now, state.began) - $0) } ?? ""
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

extension ShopPlatform {
    func repeating(_ name: String, every pause: Duration, _ work: @escaping @Sendable () async throws -> Void)
        -> any Service
    {
        PeriodicWork(name: name, pause: { pause }, time: .continuous, logger: logger, work: work)
    }
}
