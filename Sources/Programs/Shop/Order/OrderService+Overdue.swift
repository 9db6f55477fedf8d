import ApusApp

/// Operator interventions for orders whose compensation or confirmation keeps failing.
extension OrderService {
    struct Intervention: Codable, Sendable {
        let orderID: String
        let step: String
        let kind: SagaIntervention.Kind
        let by: String
        let reason: String
    }

    /// - Returns: the order afterwards.
    /// - Throws: `Problem`: 404, 409 unless the step is being compensated or confirmed, 422, 503.
    func intervene(_ asked: Intervention) async throws -> RecentOrder {
        let id: String = asked.orderID
        guard Identifiers.isRecordID(id) else { throw Self.unknownOrder }
        let pass: PartitionPass? = try await store.pass(forOrder: id)
        defer { pass?.end() }
        do {
            switch asked.kind {
            case .retried:
                try await coordinator.retry(step: asked.step, of: id, by: asked.by, reason: asked.reason)
            case .resolved:
                try await coordinator.resolve(step: asked.step, of: id, by: asked.by, reason: asked.reason)
            }
        } catch let error as SagaError {
            let detail = error.message.prefix(1).uppercased() + error.message.dropFirst() + "."
            switch error.code {
            case .notFound: throw Problem.notFound(detail)
            case .wrongPhase: throw Problem.conflict(detail)
            default: throw Problem.unprocessable(detail)
            }
        }
        guard let order = try await store.order(id) else { throw Self.unknownOrder }
        return RecentOrder(order, saga: try await coordinator.status(of: id))
    }

    /// Ends the order if the resolved step would have ended it, because an operator cannot do that by hand.
    static func endOrder(_ id: String, resolving step: String, at now: Int64, in connection: any SQLConnection) throws {
        switch OrderSaga.Step(rawValue: step) {
        case .checkOut: try OrderStore.cancel(id, reason: OrderSteps.unknownReason, at: now, in: connection)
        case .commit: try OrderStore.confirm([.init(id: id, time: now)], in: connection)
        case .reserve, .charge, nil: break
        }
    }
}

extension RecentOrder {
    init(_ order: Order, saga: SagaStatus?) {
        let steps = saga?.steps ?? []
        let notes = steps.filter { $0.overdueSince != nil || $0.intervention != nil }.map { step in
            Note(
                step: step.name, overdueSince: step.overdueSince.map(OrderStep.text), error: step.error,
                byHand: step.intervention.map {
                    .init(kind: $0.kind.rawValue, by: $0.by, reason: $0.reason, at: OrderStep.text($0.at))
                }, fencingToken: saga?.fencingToken)
        }
        self.init(
            id: order.id, status: order.status.rawValue, reason: order.reason, total: order.total,
            currency: order.currency, lines: order.lines, createdAt: order.createdAt,
            steps: steps.map(OrderStep.init), notes: notes.isEmpty ? nil : notes)
    }
}
