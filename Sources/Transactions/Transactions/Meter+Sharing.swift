import Metrics

extension Meter {
    /// The coordinators and workers of a process share their gauges, so each adds the changes of its own counts.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
