import Metrics

extension Meter {
    /// Adds `change` to the gauge. Coordinators or workers may share a gauge, so `set` would erase the others' counts.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
