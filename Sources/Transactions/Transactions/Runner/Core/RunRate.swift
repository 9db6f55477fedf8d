import ApusPrimitives

/// A limit on how often the runs of a job or workflow start, for all replicas together.
///
/// The starts are spread evenly, so no span of the length `per` has more than `count` of them.
public struct RunRate: Hashable, Sendable {
    /// Starts that are closer together than this are claimed in groups, because each claim costs a commit.
    private static let maxBurst: Duration = .milliseconds(50)

    let count: Int
    let period: Duration

    /// Creates a rate, such as `RunRate(100, per: .seconds(60))`. Other values than the following fail the start.
    ///
    /// - Parameters:
    ///   - count: at least 1.
    ///   - period: from a millisecond to a year.
    public init(_ count: Int, per period: Duration) {
        self.count = count
        self.period = period
    }

    package var isValid: Bool { count > 0 && period >= .milliseconds(1) && period <= .seconds(366 * 86_400) }

    /// Returns how many runs may start now.
    ///
    /// - Parameter last: the place of the latest start in the even sequence. All times are microseconds since 1970.
    func allowance(after last: Int64, at now: Int64) -> Int {
        let lead: Int64 = now + burst - max(last + spacing, now)
        return lead < 0 ? 0 : Int(lead / spacing) + 1
    }

    /// Returns the new value of `last` once `starts` runs have started.
    func place(of starts: Int, after last: Int64, at now: Int64) -> Int64 {
        max(last + spacing, now) + Int64(starts - 1) * spacing
    }

    /// Returns when to claim again once the allowance is used up. That is halfway into a burst, so that it finds a group.
    package func nextStart(after last: Int64) -> Int64 { last + spacing - burst / 2 }

    private var burst: Int64 {
        period / count < Self.maxBurst ? min(period / 20, Self.maxBurst).nanoseconds / 1_000 : 0
    }

    /// It is rounded up, and leaves room for a burst within each period.
    private var spacing: Int64 { (period.nanoseconds / 1_000 + burst - 1) / Int64(count) + 1 }
}
