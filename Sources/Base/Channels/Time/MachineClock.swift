import ApusPrimitives

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Musl)
    internal import Musl
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// Reads the same clock as `ContinuousClock`, but without converting through `Duration`, at a third of the cost. The
/// time is read twice for every call of a service.
struct MachineClock: Sendable {
    /// The start time, in nanoseconds of the machine's clock.
    let origin = Self.nanoseconds()
    /// The same time as `origin` or slightly later, so that a sleep never ends early.
    private let instant = ContinuousClock.now

    static func now(since origin: Int64) -> MonotonicTime {
        MonotonicTime(nanoseconds: nanoseconds() - origin)
    }

    func sleep(until moment: MonotonicTime) async throws {
        try await ContinuousClock().sleep(until: instant + (moment - .zero))
    }

    private static func nanoseconds() -> Int64 {
        #if canImport(Darwin)
            Int64(clock_gettime_nsec_np(CLOCK_MONOTONIC_RAW))
        #else
            var time = timespec()
            clock_gettime(CLOCK_BOOTTIME, &time)
            return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
        #endif
    }
}
