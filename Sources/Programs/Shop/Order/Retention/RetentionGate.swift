import ApusApp

/// The outcome of a step that does nothing if the order's record may have been removed.
protocol GatedOutcome {
    /// The generation of the `RetentionMarks` if the step was skipped because its record may have been removed.
    var retiredGeneration: Int64? { get }
}

/// Rejects late calls for orders whose records were removed.
///
/// A call below the watermark that finds no record may also be the first one of an order that was stuck, or was placed after the
/// clock was set back. Only the order service can tell them apart.
struct RetentionGate: Sendable {
    static let orderEnded = Problem(
        "order-ended", status: 409, title: "Order Ended", detail: "The order has ended, and its records were removed.")

    var status: @Sendable (_ orderID: String) async throws -> Order.Status = { _ in .cancelled }

    /// Runs a step, and repeats it with the generation that has stopped it, as long as the order has the expected status.
    ///
    /// The step must proceed only in that generation, which proves that nothing was removed since the status was read.
    func run<Outcome: GatedOutcome>(
        for orderID: String, expecting expected: Order.Status = .pending, _ step: (Int64?) async throws -> Outcome
    ) async throws -> Outcome {
        var outcome: Outcome = try await step(nil)
        while let generation = outcome.retiredGeneration, try await status(orderID) == expected {
            outcome = try await step(generation)
        }
        return outcome
    }
}

extension RetentionGate {
    init(in app: ComponentContext) {
        let orders: Peer = app.optionalPeer(Orders.self)
        self.init { try await orders.call(OrderRPC.status, $0) }
    }
}
