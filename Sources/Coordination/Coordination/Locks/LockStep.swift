import ApusKV
import ApusPrimitives

/// The next action of a claim. It depends only on earlier claims, which makes every lock fair.
///
/// Source: Hunt et al., *ZooKeeper: Wait-free coordination for Internet-scale systems*, section 2.4. A waiter watches a
/// single key where it can, so that a release does not wake the whole queue.
enum LockStep {
    case proceed
    /// Check again when this key has changed.
    case waitFor(Bytes)
    /// Check again when any claim has changed.
    case waitForAny
    /// Store these claims unless one of them has changed, and check again.
    case write([LockEntry])

    /// - Parameter ahead: the earlier claims, oldest first.
    init(for own: LockEntry, behind ahead: [LockEntry]) {
        if let stranger = ahead.last(where: { $0.content.kind != own.content.kind }) {
            self = .waitFor(stranger.kv.key)
            return
        }
        switch own.content.kind {
        case .mutex, .election, .readWriteLock:
            let blocker = ahead.last { !($0.content.isReader && own.content.isReader) }
            self = blocker.map { .waitFor($0.kv.key) } ?? .proceed
        case .semaphore(let permits):
            self = own.content.slot == nil ? Self.takePermit(of: permits, for: own, behind: ahead) : .proceed
        case .barrier(let parties):
            self = own.content.slot == nil ? Self.completeRound(of: parties, for: own, behind: ahead) : .proceed
        }
    }

    /// Assigns permits strictly in queue order. Any waiter may do so: racing ones write the same key, so no permit is
    /// assigned twice.
    private static func takePermit(of permits: Int, for own: LockEntry, behind ahead: [LockEntry]) -> LockStep {
        let waiting = ahead.filter { $0.content.slot == nil }
        let taken = Set(ahead.compactMap(\.content.slot))
        guard ahead.count < permits, let free = (0..<permits).first(where: { !taken.contains($0) }) else {
            return waiting.last.map { .waitFor($0.kv.key) } ?? .waitForAny
        }
        return .write([(waiting.first ?? own).assigned(free)])
    }

    /// Marks each party's own claim, so that a slow party still passes after the others have left.
    private static func completeRound(of parties: Int, for own: LockEntry, behind ahead: [LockEntry]) -> LockStep {
        let waiting = ahead.filter { $0.content.slot == nil } + [own]
        guard waiting.count >= parties else { return .waitFor(own.kv.key) }
        return .write(waiting.prefix(parties).enumerated().map { $1.assigned($0) })
    }
}
