import ApusPrimitives

extension Duration {
    /// The duration as configuration files write it: `250ms`, `1.5s`, `2h`.
    package var text: String {
        let units: [(name: String, seconds: Double)] = [("h", 3600), ("m", 60), ("s", 1)]
        let unit = units.first {
            abs(seconds) >= $0.seconds && ($0.seconds == 1 || seconds.remainder(dividingBy: $0.seconds) == 0)
        }
        let count = (seconds / (unit?.seconds ?? 0.001) * 10).rounded() / 10
        return (count == count.rounded() ? "\(Int64(count))" : "\(count)") + (unit?.name ?? "ms")
    }
}
