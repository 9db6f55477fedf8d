import ApusPrimitives
import ApusResilience
import ApusSecurity
import ServiceLifecycle

/// Finds new rows by their IDs, which begin with the time, so that whoever writes them need not know of sites.
///
/// A row is committed some time after its ID was made. Most rounds look back a moment, some a minute, and a few at everything.
final class RowSweep: Sendable {
    static let pause = Duration.milliseconds(100)
    static let pageRows = 256

    private let clock: WallClock
    private let state = Locked((rounds: 0, began: Int64.max))

    init(clock: WallClock) { self.clock = clock }

    /// One at a time. A round that fails is repeated by the next.
    ///
    /// - Parameter page: deals with up to `pageRows` rows after an ID, and returns their IDs in order.
    func round(_ page: (_ after: String) async throws -> [String]) async throws {
        let (now, last) = (clock.milliseconds, state.withLock { $0 })
        let reach: Int64 = last.rounds % 50 == 0 ? 60_000 : 1_000
        var after = last.rounds % 6_000 == 0 ? "" : Identifiers.first(at: min(now, last.began) - reach)
        while case let ids = try await page(after), ids.count == Self.pageRows { after = ids[ids.count - 1] }
        state.withLock { $0 = (last.rounds + 1, now) }
    }
}

extension ShopPlatform {
    func repeating(_ name: String, every pause: Duration, _ work: @escaping @Sendable () async throws -> Void)
        -> any Service
    {
        PeriodicWork(name: name, pause: { pause }, time: .continuous, logger: logger, work: work)
    }
}
