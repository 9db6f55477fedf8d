import Metrics

extension Meter {
    /// Adds `change` to the gauge. Unlike `set`, this keeps the counts of other coordinators or workers that share it.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
