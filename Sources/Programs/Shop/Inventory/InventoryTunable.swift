import ApusApp
import ApusStock

enum InventoryTunable {
    /// The maximum number of orders that wait for the reserved units of one product. 0 turns the queue off.
    static let lineLength: Setting<Int64> = Setting("line_length", default: 1000, in: 0...10_000)
    /// The timeout in that queue: longer than a payment usually takes, and shorter than the deadline of an order's step.
    static let lineSeconds: Setting<Int64> = Setting("line_seconds", default: 90, in: 1...110)

    static let all: [any AnySetting] = [lineLength, lineSeconds]

    static func queue(from values: SettingValues) -> StockQueue.Settings {
        StockQueue.Settings(maxLength: values[lineLength], timeout: values[lineSeconds] * 1000)
    }
}
