import Metrics

extension Meter {
    /// Adds `change` to the gauge. Several coordinators or workers may share it, so `set` would erase their counts.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
