import ApusObservability
public import ApusRuntime

extension WallClock {
    /// Formats milliseconds since 1970 as RFC 3339 in UTC, up to the year 9999. A negative number counts as 0.
    public static func text(milliseconds: Int64) -> String { Timestamp.text(unixMilliseconds: max(0, milliseconds)) }
}
