import ApusApp

/// What the config center can change in the inventory.
enum InventoryTunable {
    /// How long stock is set aside for a caller that neither commits nor releases it; the try of a TCC has no such lease.
    static let reservationSeconds: Setting<Int64> = Setting("reservation_seconds", default: 60, in: 1...86_400)
    static let sweepMilliseconds: Setting<Int64> = Setting("sweep_milliseconds", default: 1000, in: 10...60_000)
    /// The most orders that wait for the reserved pieces of one product; 0 lets none wait.
    static let lineLength: Setting<Int64> = Setting("line_length", default: 1000, in: 0...10_000)
    /// How long each of them waits: longer than a payment usually takes, and shorter than `OrderSaga.patience`.
    static let lineSeconds: Setting<Int64> = Setting("line_seconds", default: 90, in: 1...110)

    static let all: [any AnySetting] = [reservationSeconds, sweepMilliseconds, lineLength, lineSeconds]
}
