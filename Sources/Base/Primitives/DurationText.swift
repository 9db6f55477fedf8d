/// Durations in messages. `Duration` itself prints every digit, as in "1.791887168 seconds".
package enum DurationText {
    /// Returns a duration with up to three digits, such as `0.25 ms`, `14.4 ms`, `1.79 s` or `30 s`. From 100 s on, it
    /// returns whole seconds.
    package static func rounded(_ duration: Duration) -> String {
        let isShort: Bool = abs(duration.seconds) < 0.9995
        let count: Double = isShort ? duration.seconds * 1_000 : duration.seconds
        let scale: Double = abs(count) < 10 ? 100 : abs(count) < 100 ? 10 : 1
        let rounded: Double = (count * scale).rounded() / scale
        return "\(Int64(exactly: rounded)?.description ?? rounded.description) \(isShort ? "ms" : "s")"
    }
}
