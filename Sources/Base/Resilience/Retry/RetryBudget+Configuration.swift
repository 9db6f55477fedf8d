import ApusPrimitives

extension RetryBudget {
    /// The size of a budget. An out-of-range value is clamped by the initializer, but rejected in decoding.
    public struct Configuration: Hashable, Sendable {
        /// The number of retries allowed per call: 0 to 10. For example, 0.2 allows one retry for every five calls.
        public let share: Double
        /// The retries allowed per second on top of `share`: 0 to 10,000. They are counted per `window`, so 10 per
        /// second with a 10 s window allows a burst of 100 retries.
        public let floorPerSecond: Double
        /// The period over which calls and retries are counted: 1 s to an hour.
        public let window: Duration

        static let shares = 0.0...10.0
        static let floors = 0.0...10_000.0
        static let windows: ClosedRange<Duration> = .seconds(1) ... .seconds(3_600)

        public init(share: Double = 0.2, floorPerSecond: Double = 10, window: Duration = .seconds(10)) {
            self.share = share.clamped(to: Self.shares)
            self.floorPerSecond = floorPerSecond.clamped(to: Self.floors)
            self.window = window.clamped(to: Self.windows)
        }

        func allowed(for calls: Int) -> Int {
            // Add 1e-9 so that a result such as 2.9999999999, which is 3 with a rounding error, is not truncated to 2.
            Int((share * Double(calls) + floorPerSecond * window.seconds) + 1e-9)
        }
    }
}

extension RetryBudget.Configuration: Codable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case share, floorPerSecond, windowMilliseconds
    }

    /// Decodes `share`, `floorPerSecond` and `windowMilliseconds`, with defaults for missing members.
    ///
    /// - Throws: a `DecodingError` that names the field, its value and the range.
    public init(from decoder: any Decoder) throws {
        let fields = try StrictFields(decoder, keyedBy: CodingKeys.self)
        let standard = Self()
        self.init(
            share: try fields.number(.share, in: Self.shares, default: standard.share),
            floorPerSecond: try fields.number(.floorPerSecond, in: Self.floors, default: standard.floorPerSecond),
            window: try fields.milliseconds(.windowMilliseconds, in: Self.windows, default: standard.window))
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(share, forKey: .share)
        try container.encode(floorPerSecond, forKey: .floorPerSecond)
        try container.encode(milliseconds: window, forKey: .windowMilliseconds)
    }
}
