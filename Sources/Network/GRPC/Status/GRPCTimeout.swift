import ApusPrimitives

/// The format of `grpc-timeout`: up to eight digits and a unit. It is relative, because machines do not share a clock.
package enum GRPCTimeout {
    private static let units: [(letter: UInt8, nanoseconds: Int64)] = [
        (UInt8(ascii: "n"), 1), (UInt8(ascii: "u"), 1000), (UInt8(ascii: "m"), 1_000_000),
        (UInt8(ascii: "S"), 1_000_000_000), (UInt8(ascii: "M"), 60_000_000_000), (UInt8(ascii: "H"), 3_600_000_000_000),
    ]

    /// Formats `duration` in the finest unit that fits into eight digits. The minimum is 1 ns. The value is rounded
    /// down, so that passing a timeout on to another server does not extend the deadline.
    package static func encode(_ duration: Duration) -> String {
        let nanoseconds = max(duration.nanoseconds, 1)
        for unit in units where nanoseconds / unit.nanoseconds <= 99_999_999 {
            return String(nanoseconds / unit.nanoseconds) + String(UnicodeScalar(unit.letter))
        }
        return "99999999H"
    }

    /// Parses one to eight ASCII digits and a unit. Returns nil for anything else.
    package static func decode(_ text: some Collection<UInt8>) -> Duration? {
        guard (2...9).contains(text.count) else { return nil }
        var value: Int64 = 0
        var left = text.count
        for byte in text {
            left -= 1
            if left == 0 {
                guard let unit = units.first(where: { $0.letter == byte }) else { return nil }
                let (nanoseconds, overflow) = value.multipliedReportingOverflow(by: unit.nanoseconds)
                return .nanoseconds(overflow ? .max : nanoseconds)
            }
            guard (0x30...0x39).contains(byte) else { return nil }
            value = value * 10 + Int64(byte - 0x30)
        }
        return nil
    }
}
