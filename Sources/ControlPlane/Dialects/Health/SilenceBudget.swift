import ApusCoordination
import ApusPrimitives

/// Implements self-preservation: stops failing silent instances when too many fall silent within a window.
struct SilenceBudget: Sendable {
    private let rule: SelfPreservation?
    private var givenUp: [InstanceKey: MonotonicTime] = [:]
    private var exceededSince: MonotonicTime?
    private(set) var preservedCount = 0

    init(_ rule: SelfPreservation?) {
        self.rule = rule
    }

    /// Returns whether all of `silent` may be failed. Otherwise none may.
    mutating func admit(_ silent: [InstanceKey], total: Int, at now: MonotonicTime) -> Bool {
        guard let rule else { return true }
        givenUp = givenUp.filter { now - $0.value < rule.window }
        let losses = givenUp.count + silent.count { givenUp[$0] == nil }
        exceededSince = !silent.isEmpty && rule.applies(toLosing: losses, of: total) ? exceededSince ?? now : nil
        if let exceededSince, now - exceededSince < rule.duration {
            preservedCount = silent.count
            return false
        }
        preservedCount = 0
        for key in silent { givenUp[key] = now }
        return true
    }
}
