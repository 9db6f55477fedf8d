extension QuotaShares {
    /// Divides `total` with max-min fairness (Bertsekas and Gallager, "Data Networks", 1992, section 6.5.2). Whatever
    /// remains after all demands are met is divided evenly among all recipients.
    ///
    /// - Parameters:
    ///   - total: the amount to divide, in any unit; not negative.
    ///   - demands: the amount that each recipient asks for, in the same unit; not negative.
    /// - Returns: one part for each demand. Their sum is `total`, unless there are no demands.
    static func divide(_ total: Int, among demands: [Int]) -> [Int] {
        guard !demands.isEmpty else { return [] }
        var parts = [Int](repeating: 0, count: demands.count)
        var rest = total
        // Serve the smallest demand first. If it needs less than an even split, the larger demands share the rest.
        let order = demands.indices.sorted { (demands[$0], $0) < (demands[$1], $1) }
        for (position, index) in order.enumerated() {
            let part = min(demands[index], rest / (order.count - position))
            parts[index] = part
            rest -= part
        }
        let (each, odd) = rest.quotientAndRemainder(dividingBy: parts.count)
        for index in parts.indices { parts[index] += each + (index < odd ? 1 : 0) }
        return parts
    }
}
