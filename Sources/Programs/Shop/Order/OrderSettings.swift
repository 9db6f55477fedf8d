import ApusApp
import ApusCoordination
import ApusPrimitives

/// The settings of the order service that can be changed at run time, in the namespace `order`.
struct OrderSettings: Sendable, Equatable {
    /// `accepting`: whether new orders are accepted. Reads and running orders are not affected.
    var isAccepting: Bool
    /// `max_pending`: the maximum number of pending orders. Further ones are rejected with 503.
    var maxPending: Int
    /// `max_running`: the maximum number of orders that an instance runs concurrently.
    var maxRunning: Int
    /// `max_page`: the maximum number of orders on one page of `GET /orders`.
    var maxPage: Int
    /// `max_open_per_buyer`, `max_orders_per_minute`, `max_unpaid_per_hour` and `purchase_limits`.
    var limits = BuyerLimits()
    /// `auditing`: whether the `LiveAuditor` runs.
    var isAuditing: Bool
    /// `overdue_seconds`: how long a step's compensation or confirmation may fail before an operator is alerted.
    var overdueSeconds: Int

    static let defaultPage = 20
    static let pendingRange = 1...100_000

    private enum Key {
        static let accepting: Setting<Bool> = Setting("accepting", default: true)
        static let auditing: Setting<Bool> = Setting("auditing", default: true)
        static let maxPending: Setting<Int> = Setting("max_pending", default: 20_000, in: pendingRange)
        static let maxRunning: Setting<Int> = Setting("max_running", default: WaitingRoom.maxRunning, in: 1...1_000)
        static let maxPage: Setting<Int> = Setting("max_page", default: 100, in: 1...500)
        static let overdueSeconds: Setting<Int> = Setting("overdue_seconds", default: 60, in: 1...86_400)
        static let maxOpen: Setting<Int> = Setting("max_open_per_buyer", default: 0, in: 0...10_000)
        static let maxPerMinute: Setting<Int> = Setting("max_orders_per_minute", default: 0, in: 0...10_000)
        static let maxUnpaid: Setting<Int> = Setting("max_unpaid_per_hour", default: 0, in: 0...10_000)
        static let purchaseLimits: Setting<String> = Setting("purchase_limits", default: "")
    }

    static let all: [any AnySetting] = [
        Key.accepting, Key.auditing, Key.maxPending, Key.maxRunning, Key.maxPage, Key.overdueSeconds, Key.maxOpen,
        Key.maxPerMinute, Key.maxUnpaid, Key.purchaseLimits,
    ]

    /// Returns a function that gives the current settings, and parses them only after a change.
    static func reader(of config: ConfigCenter) -> @Sendable () -> OrderSettings {
        let last = Locked<(texts: [String: String], settings: OrderSettings)?>(nil)
        return {
            // Two references to one dictionary are compared in constant time.
            let texts = config.texts
            return last.withLock { last in
                let settings = last?.texts == texts ? last?.settings : nil
                let current = settings ?? OrderSettings(SettingValues(config))
                last = (texts, current)
                return current
            }
        }
    }

    /// Returns the validation error for a setting that needs more than a type check.
    static func validationError(ofKey key: String, _ text: String) -> String? {
        key == Key.purchaseLimits.key ? BuyerLimits.parseMaxUnits(in: text).error : nil
    }

    init(_ values: SettingValues = .defaults) {
        isAccepting = values[Key.accepting]
        isAuditing = values[Key.auditing]
        maxPending = values[Key.maxPending]
        maxRunning = values[Key.maxRunning]
        maxPage = values[Key.maxPage]
        overdueSeconds = values[Key.overdueSeconds]
        limits.maxOpen = values[Key.maxOpen]
        limits.maxPerMinute = values[Key.maxPerMinute]
        limits.maxUnpaidPerHour = values[Key.maxUnpaid]
        let purchaseLimits = values[Key.purchaseLimits]
        if !purchaseLimits.isEmpty { limits.maxUnits = BuyerLimits.parseMaxUnits(in: purchaseLimits).limits }
    }
}
