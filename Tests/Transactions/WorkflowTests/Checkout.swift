import ApusResilience
import ApusTransactions

struct Order: Codable {
    let id: String
    let total: Int
}

/// The workflow of docs/guides/transactions/workflows.md. The runs in `Histories` were made by it: before it had the fraud check, and after.
struct Checkout {
    /// Stands for every other service.
    struct Service {
        let bench: WorkflowBench

        func charge(_ total: Int, key: String) async throws -> String {
            bench.call("charge \(key)")
            guard total > 0 else { throw WorkflowAbort("the card was declined") }
            return "charge-of-\(total)"
        }

        func refund(_ charge: String, key: String) async throws { bench.call("refund \(key)") }

        func check(_ order: Order) async throws { bench.call("check") }
    }

    let workflow: Workflow<Order, String>
    let shipment: Workflow<Order, String>
    let packed: WorkflowSignal<String>

    init(_ bench: WorkflowBench) {
        let (payments, fraud) = (Service(bench: bench), Service(bench: bench))
        let shipment = Workflow("shipment") { (order: Order, step) in
            try await step("label") { context in
                bench.call("label \(context.idempotencyKey)")
                return "parcel-\(order.id)"
            }
        }
        // sample
        let packed = WorkflowSignal<String>("packed")

        let checkout = Workflow("checkout") { (order: Order, step) -> String in
            if step.changed("fraud-check") {
                try await step("check") { try await fraud.check(order) }
            }
            let charge = try await step("charge") { context in
                try await payments.charge(order.total, key: context.idempotencyKey)
            }
            try await step.sleep("time to change one's mind", for: .seconds(1_800))
            guard try await step.wait(for: packed, timeout: .seconds(86_400)) != nil else {
                try await step("refund") { try await payments.refund(charge, key: $0.idempotencyKey) }
                return "refunded"
            }
            return try await step.run(shipment, input: order)
        }
        // end
        (workflow, self.shipment, self.packed) = (checkout, shipment, packed)
    }
}
