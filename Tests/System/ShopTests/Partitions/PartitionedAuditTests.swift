import Testing

@testable import ApusApp
@testable import shop

struct PartitionedAuditTests {
    /// Combines two partitions that both have an order of one buyer, whose slot has the given phases.
    private func makeExcerpt(source: String, target: String) -> AuditExcerpt {
        let slot = PartitionRoute.slot(of: "ada")
        var map = PartitionMap()
        map.states = [1: [:], 2: [:]]
        for other in 0..<PartitionRoute.slotCount { map.states[1]?[other] = .owned }
        map.states[1]?[slot] = SlotState.Phase(rawValue: source).map { SlotState(phase: $0, peer: 2) }
        map.states[2]?[slot] = SlotState.Phase(rawValue: target).map { SlotState(phase: $0, peer: 1) }
        let order = AuditExcerpt.Order(
            id: "1", userID: "ada", status: "confirmed", total: 1, currency: "EUR", idempotencyKey: nil, lineTotal: 1,
            quantities: [:])
        let part = AuditExcerpt(charges: [.init(orderID: "1", state: "approved")], orders: [order])
        var excerpt = AuditExcerpt(combining: [1: part, 2: part], by: map)
        excerpt.damages += AuditExcerpt.checkSlots(map)
        return excerpt
    }

    @Test func `the retired units are checked in each partition`() {
        var map = PartitionMap()
        map.states = [1: [:], 2: [:]]
        let mug = AuditExcerpt.Product(id: "mug", initial: 2, available: 0, reserved: 0, sold: 2)
        let parts: [Int: AuditExcerpt] = [
            1: AuditExcerpt(products: [mug], retired: ["mug": 2]),
            2: AuditExcerpt(products: [mug], retired: ["mug": 1]),
        ]
        let found = AuditExcerpt(combining: parts, by: map).discrepancies().map(\.text).filter {
            $0.contains("committed")
        }
        #expect(found == ["sold differs by 1 from the sum of committed reservations in partition 2"])
    }

    @Test(arguments: [
        ("leaving", "arriving", 1), ("left", "arriving", 1), ("left", "arrived", 2), ("gone", "owned", 2),
    ])
    func `the rows of a moving slot count once`(source: String, target: String, home: Int) {
        let excerpt = makeExcerpt(source: source, target: target)
        #expect(excerpt.damages == [])
        #expect(excerpt.orderCounts == [home: 1, 3 - home: 0])
        #expect(excerpt.charges.count == 1)
    }

    @Test(arguments: [
        ("owned", "none", "is in partition 2, but its buyer is in 1"),
        ("leaving", "arrived", "is in the partitions 1, 2"),
        ("gone", "arriving", "is in no partition"),
    ])
    func `a misplaced row or slot is found`(source: String, target: String, finding: String) {
        #expect(makeExcerpt(source: source, target: target).discrepancies().map(\.text).contains(finding))
    }
}
