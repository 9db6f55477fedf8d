import ApusChannels
import ApusMessaging
import ApusPrimitives
import ApusSecurity

/// Keeps events in the outbox while orders pour in: writing their mails would take a third of the time that the buyers wait for.
struct Rush: Sendable {
    /// A rush is so many orders, accepted or ended, in one `look`: 200 a second.
    private static let orders = 100
    private static let look = Duration.milliseconds(250)

    let open: OpenOrders
    let clock: WallClock
    /// How old an order may be before its events leave regardless.
    let patience: @Sendable () -> Duration
    private let time: TimeSource
    /// What was counted at the last look.
    private let last = Locked<(time: MonotonicTime, count: Int, isRush: Bool)?>(nil)

    init(
        of open: OpenOrders, clock: WallClock, time: TimeSource = .continuous,
        patience: @escaping @Sendable () -> Duration
    ) {
        (self.open, self.clock, self.time, self.patience) = (open, clock, time, patience)
    }

    /// Returns when `events` may be published.
    func wait(with events: [Message]) async throws {
        let oldest = events.compactMap(\.key).min() ?? ""
        while isOn, oldest >= Identifiers.first(at: clock.milliseconds - patience().nanoseconds / 1_000_000) {
            try await time.sleep(for: Self.look)
        }
    }

    private var isOn: Bool {
        let (now, counts) = (time.now(), open.counts)
        let count = counts.accepted + counts.ended
        return last.withLock { last in
            let before = last ?? (now - Self.look, 0, false)
            guard now - before.time >= Self.look else { return before.isRush }
            let isRush = Double(count - before.count) >= Double(Self.orders) * ((now - before.time) / Self.look)
            last = (now, count, isRush)
            return isRush
        }
    }
}
