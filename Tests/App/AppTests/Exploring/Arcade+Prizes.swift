import ApusTesting
import Testing

extension Arcade {
    /// Sends a prize for 300 points, and charges 50 cents for the shipping.
    struct Prizes: Component {
        struct Redemption: Codable {
            let id: String
            var isCharged = false
        }

        static let migrations = Ledger.migrations
        static let redeem = RPCMethod<Redemption, SagaOutcome>("Prizes.Redeem", .idempotent)
        static let debit = StepMethod<String>("Prizes.Debit")

        static let scenario: @Sendable (ExploredApp) async throws -> Void = { app in
            let outcome = try await app.call(Prizes.redeem, Redemption(id: "1"), as: "ada")
            // It must not count after a fault has cancelled the saga, or it would hide the failure of the check.
            if Arcade.has(.undoIsMissing) { #expect(outcome.phase != .compensated) }
        }

        static func build(_ app: ComponentContext) {
            app.serve(debit) { (id: String, sql: any SQLConnection) in
                try Ledger.post(-300, to: "ada", ref: id, in: sql)
            } undo: { id, sql in
                if !Arcade.has(.undoIsMissing) { try Ledger.post(300, to: "ada", ref: "undo \(id)", in: sql) }
            }
            let ship: SagaStep<Redemption>.Body = { state, _ in
                try await Cards.charge(50, key: "shipping-\(state.id)", by: app)
                state.isCharged = true
            }
            let unship: SagaStep<Redemption>.Body = { state, _ in
                if Arcade.has(.undoNeedsUnsavedState), !state.isCharged { return }
                let prefix: String = Arcade.has(.undoUsesAnotherKey) ? "refund" : "shipping"
                try await Cards.void(key: "\(prefix)-\(state.id)", by: app)
            }
            let steps: [SagaStep<Redemption>] = [
                .call(app.peer(Self.self), debit) { $0.id }, .task("shipping", ship, undo: unship),
                .transaction("record") { state, sql in try Ledger.post(350, to: "house", ref: state.id, in: sql) },
            ]
            let saga = app.saga("redeem", of: Redemption.self, steps: steps)
            app.expose(redeem, to: .users) { try await saga.run(id: $0.id, $0) }
            Ledger.exposeBalances(of: app)
        }
    }
}
