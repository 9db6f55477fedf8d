import ApusApp

enum PaymentTunable {
    /// How long the bank takes for the slow card.
    static let bankSlowMilliseconds: Setting<Int64> = Setting("bank_slow_milliseconds", default: 3000, in: 0...60_000)
    /// How often the bank's response is lost for an order paid with `TestCard.failsAfterCharging`.
    static let bankFailuresAfterCharge: Setting<Int64> = Setting("bank_failures_after_charge", default: 1, in: 0...100)
    static let bankMaxInFlight: Setting<Int64> = Setting("bank_max_in_flight", default: 1024, in: 1...10_000)
    /// How long a card number is kept for the order it was given for.
    static let cardTokenSeconds: Setting<Int64> = Setting("card_token_seconds", default: 3600, in: 10...86_400)

    static let all: [any AnySetting] = [
        bankSlowMilliseconds, bankFailuresAfterCharge, bankMaxInFlight, cardTokenSeconds,
    ]
}
