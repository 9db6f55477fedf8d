import ApusApp
import ApusPlacement

/// The newest results of a search in one or several databases.
struct OrderBatch: Codable, Sendable {
    /// Newest first. It can be empty although there are older results.
    var records: [OrderRecord] = []
    /// The cursor for the older results; nil if there are none.
    var next: String?
    /// The slots of the buyers whom the search has covered.
    var slots: [Int] = Array(0..<PartitionRoute.slotCount)

    /// Drops the orders of all other slots, which are copies of a partition move.
    func restricted(to slots: Set<Int>) -> OrderBatch {
        OrderBatch(
            records: records.filter { slots.contains(PartitionRoute.slot(of: $0.order.userID)) }, next: next,
            slots: Array(slots))
    }

    /// Returns whether no other partition can have a result.
    func isComplete(for filter: OrderFilter) -> Bool {
        if filter.orderID != nil, !records.isEmpty { return true }
        return filter.buyer.map { slots.contains(PartitionRoute.slot(of: $0)) }
            ?? (slots.count == PartitionRoute.slotCount)
    }
}

extension OrderBatch {
    /// Merges batches as far back as all of them reach.
    init(merging batches: [OrderBatch]) {
        let next: String? = batches.compactMap(\.next).max()
        // A slot that has moved between two reads is in both batches.
        var seen: Set<String> = []
        let records: [OrderRecord] = batches.flatMap(\.records).filter {
            $0.order.id >= next ?? "" && seen.insert($0.order.id).inserted
        }
        self.init(
            records: records.sorted { $0.order.id > $1.order.id }, next: next,
            slots: Array(Set(batches.flatMap(\.slots))))
    }
}
