import ApusKV
import ApusPrimitives

/// Queues the lease grants and revocations that the state machine applies, for `LeaseManager` to update its timers.
///
/// The queue is not part of the replicated state, and is emptied after every batch of applied commands.
final class LeaseNotices: Sendable {
    enum Notice: Sendable {
        case granted(LeaseID, ttlSeconds: Int64)
        case ended(LeaseID)
    }

    private let notices = Locked<[Notice]>([])

    func add(_ notice: Notice) {
        notices.withLock { $0.append(notice) }
    }

    func take() -> [Notice] {
        notices.withLock { exchange(&$0, with: []) }
    }
}
