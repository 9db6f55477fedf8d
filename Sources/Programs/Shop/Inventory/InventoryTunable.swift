import ApusApp

enum InventoryTunable {
    /// The lease of a reservation that is neither committed nor released. The try of a TCC has no lease.
    static let reservationSeconds: Setting<Int64> = Setting("reservation_seconds", default: 60, in: 1...86_400)
    static let sweepMilliseconds: Setting<Int64> = Setting("sweep_milliseconds", default: 1000, in: 10...60_000)
    /// The maximum number of orders that wait for the reserved units of one product. 0 turns the queue off.
    static let lineLength: Setting<Int64> = Setting("line_length", default: 1000, in: 0...10_000)
    /// The timeout in that queue: longer than a payment usually takes, and shorter than `OrderSaga.stepTimeout`.
    static let lineSeconds: Setting<Int64> = Setting("line_seconds", default: 90, in: 1...110)

    static let all: [any AnySetting] = [reservationSeconds, sweepMilliseconds, lineLength, lineSeconds]
}
