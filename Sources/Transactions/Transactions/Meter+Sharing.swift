import Metrics

extension Meter {
    /// Adds `change` to the gauge. Use this instead of `Meter.set` for a gauge that several coordinators or workers
    /// share.
    func add(_ change: Int) {
        if change < 0 { decrement(by: Double(-change)) } else { increment(by: Double(change)) }
    }
}
