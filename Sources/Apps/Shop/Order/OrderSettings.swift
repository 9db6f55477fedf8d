import ApusCoordination
import ApusPrimitives

/// What an operator may change in the config center while the order service runs, in the namespace `order`.
struct OrderSettings: Sendable, Equatable {
    /// `accepting`: whether new orders are taken. Reading them, and ending those that run, goes on.
    var isAccepting = true
    /// `max_pending`: the bound of the queue. With so many orders without an end, new ones are refused with 503.
    var maxPending = 20_000
    /// `max_running`: the orders that an instance works on at a time.
    var maxRunning = WaitingRoom.maxRunning
    /// `max_page`: the most orders on one page of `GET /orders`.
    var maxPage = 100
    /// `max_open_per_buyer`, `max_orders_per_minute`, `max_unpaid_per_hour` and `purchase_limits`.
    var limits = BuyerLimits()
    /// `auditing`: whether the `LiveAuditor` runs.
    var isAuditing = true
    /// `overdue_seconds`: how long the undoing or the confirmation of a step may fail before an operator is alerted.
    var overdueSeconds = 60

    static let defaultPage = 20
    static let pendingRange = 1...100_000

    static var defaults: [String: SettingValue] {
        let settings = OrderSettings()
        return [
            "accepting": .bool(settings.isAccepting), "max_pending": .int(settings.maxPending),
            "max_page": .int(settings.maxPage), "auditing": .bool(settings.isAuditing), "max_open_per_buyer": .int(0),
            "max_orders_per_minute": .int(0), "max_unpaid_per_hour": .int(0), "purchase_limits": .string(""),
            "max_running": .int(settings.maxRunning),
            "overdue_seconds": .int(settings.overdueSeconds),
            // Has no effect; it stays so that scripts can still set it.
            "event_delay_seconds": .int(0),
        ]
    }

    /// Returns a function that gives the current settings of one shard, and parses them only after a change.
    static func reader(of config: ConfigCenter, sharedAmong shards: Int) -> @Sendable () -> OrderSettings {
        let last = Locked<(texts: [String: String], settings: OrderSettings)?>(nil)
        return {
            // Two references to one dictionary are compared in constant time.
            let texts = config.texts
            return last.withLock { last in
                let settings = last?.texts == texts ? last?.settings : nil
                let current = settings ?? OrderSettings(config).shared(among: shards)
                last = (texts, current)
                return current
            }
        }
    }

    /// For one of so many shards, each with its own queue.
    private func shared(among shards: Int) -> OrderSettings {
        var share = self
        (share.maxPending, share.maxRunning) = ((maxPending + shards - 1) / shards, (maxRunning + shards - 1) / shards)
        return share
    }

    /// What is wrong with the text of a setting, beyond its type.
    static func flaw(ofKey key: String, _ text: String) -> String? {
        key == "purchase_limits" ? BuyerLimits.pieces(in: text).flaw : nil
    }

    init() {}

    /// The settings as they stand; numbers out of range are moved to the nearest in range.
    init(_ config: ConfigCenter) {
        func read(_ key: String, _ range: ClosedRange<Int>, into number: inout Int) {
            if case .int(let value) = config.value(for: key) {
                number = min(max(value, range.lowerBound), range.upperBound)
            }
        }
        if case .bool(let value) = config.value(for: "accepting") { isAccepting = value }
        if case .bool(let value) = config.value(for: "auditing") { isAuditing = value }
        read("max_pending", Self.pendingRange, into: &maxPending)
        read("overdue_seconds", 1...86_400, into: &overdueSeconds)
        read("max_running", 1...1_000, into: &maxRunning)
        read("max_page", 1...500, into: &maxPage)
        read("max_open_per_buyer", 0...10_000, into: &limits.maxOpen)
        read("max_orders_per_minute", 0...10_000, into: &limits.maxPerMinute)
        read("max_unpaid_per_hour", 0...10_000, into: &limits.maxUnpaidPerHour)
        if case .string(let text) = config.value(for: "purchase_limits"), !text.isEmpty {
            limits.pieces = BuyerLimits.pieces(in: text).limits
        }
    }
}
