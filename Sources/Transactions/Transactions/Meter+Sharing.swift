import Metrics

extension Meter {
    /// Changes the gauge by `change`. The coordinators and workers of a process share gauges, so none may set a value.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
