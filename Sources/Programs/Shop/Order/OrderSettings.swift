import ApusApp

/// The settings of the order service that can be changed at run time, in the namespace `order`.
struct OrderSettings: Sendable {
    enum Key {
        static let accepting: Setting<Bool> = Setting("accepting", default: true)
        static let auditing: Setting<Bool> = Setting("auditing", default: true)
        static let maxPending: Setting<Int> = Setting("max_pending", default: 20_000, in: pendingRange)
        static let maxRunning: Setting<Int> = Setting("max_running", default: 512, in: 1...1_000)
        static let maxPage: Setting<Int> = Setting("max_page", default: 100, in: 1...500)
        static let overdueSeconds: Setting<Int> = Setting("overdue_seconds", default: 60, in: 1...86_400)
        static let maxOpen: Setting<Int> = Setting("max_open_per_buyer", default: 0, in: 0...10_000)
        static let maxPerMinute: Setting<Int> = Setting("max_orders_per_minute", default: 0, in: 0...10_000)
        static let maxUnpaid: Setting<Int> = Setting("max_unpaid_per_hour", default: 0, in: 0...10_000)
        static let purchaseLimits: Setting<String> = Setting("purchase_limits", default: "")
    }

    static let pendingRange: ClosedRange<Int> = 1...100_000
    static let all: [any AnySetting] = [
        Key.accepting, Key.auditing, Key.maxPending, Key.maxRunning, Key.maxPage, Key.overdueSeconds, Key.maxOpen,
        Key.maxPerMinute, Key.maxUnpaid, Key.purchaseLimits,
    ]

    /// Whether new orders are accepted. Reads and running orders are not affected.
    let isAccepting: LiveSetting<Bool>
    /// Whether the `LiveAuditor` runs.
    let isAuditing: LiveSetting<Bool>
    /// The maximum number of pending orders. Further ones are rejected with 503.
    let maxPending: LiveSetting<Int>
    /// The maximum number of orders that a partition runs concurrently.
    let maxRunning: LiveSetting<Int>
    /// The maximum number of orders on one page of `GET /orders`.
    let maxPage: LiveSetting<Int>
    /// How long a step's compensation or confirmation may fail before an operator is alerted.
    let overdueSeconds: LiveSetting<Int>
    private let maxOpen: LiveSetting<Int>
    private let maxPerMinute: LiveSetting<Int>
    private let maxUnpaid: LiveSetting<Int>
    private let purchaseLimits: LiveSetting<String>

    init(in app: ComponentContext) {
        isAccepting = app.setting(Key.accepting)
        isAuditing = app.setting(Key.auditing)
        maxPending = app.setting(Key.maxPending)
        maxRunning = app.setting(Key.maxRunning)
        maxPage = app.setting(Key.maxPage)
        overdueSeconds = app.setting(Key.overdueSeconds)
        maxOpen = app.setting(Key.maxOpen)
        maxPerMinute = app.setting(Key.maxPerMinute)
        maxUnpaid = app.setting(Key.maxUnpaid)
        purchaseLimits = app.setting(Key.purchaseLimits)
    }

    var limits: BuyerLimits {
        let units: String = purchaseLimits.value
        return BuyerLimits(
            maxOpen: maxOpen.value, maxPerMinute: maxPerMinute.value, maxUnpaidPerHour: maxUnpaid.value,
            maxUnits: units.isEmpty ? [:] : BuyerLimits.parseMaxUnits(in: units).limits)
    }

    /// Returns the validation error for a setting that needs more than a type check.
    static func validationError(ofKey key: String, _ text: String) -> String? {
        key == Key.purchaseLimits.key ? BuyerLimits.parseMaxUnits(in: text).error : nil
    }
}
