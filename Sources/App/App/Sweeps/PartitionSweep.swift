import ApusCoordination
import ApusPrimitives
public import ServiceLifecycle

/// Schedules a pass over all rows of a partition. A resharding brings rows behind any cursor, so a pass also follows it.
public final class PartitionSweep: Sendable {
    /// The partition whose rows the passes read.
    public let partition: Partition
    /// Nil if the next pass is due.
    private let lastStart: Locked<ContinuousClock.Instant?> = Locked(nil)
    /// The slots that have been here since the last pass began.
    private let covered: Locked<Set<Int>> = Locked([])

    /// Creates a sweep whose first pass is due immediately.
    public init(of partition: Partition) {
        self.partition = partition
    }

    /// Makes the next pass due.
    public func request() { lastStart.withLock { $0 = nil } }

    /// Returns the service that runs the passes, beginning immediately. Create only one for each sweep.
    ///
    /// - Parameters:
    ///   - name: the subject of log lines.
    ///   - interval: the time from the start of one pass to that of the next, which is checked once a second.
    ///   - pass: is repeated after a second if it throws. It must take its own `PartitionPass` for each key that it changes.
    public func service(
        _ name: String, every interval: Duration, logger: Logger, pass: @escaping @Sendable () async throws -> Void
    ) -> any Service {
        PeriodicWork(name: name, pause: { .seconds(1) }, logger: logger) { [self] in
            let slots = partition.announcement.label.slots
            let hasArrivals = covered.withLock { covered in
                covered.formIntersection(slots)
                return covered != slots
            }
            let isDue = lastStart.withLock { $0 }.map { $0.duration(to: .now) >= interval } ?? true
            guard isDue || hasArrivals && !partition.isMoving else { return }
            lastStart.withLock { $0 = .now }
            covered.withLock { $0 = slots }
            do {
                try await pass()
            } catch {
                request()
                throw error
            }
        }
    }
}
