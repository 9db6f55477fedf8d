import ApusTesting
import Foundation

extension Arcade {
    /// Sells points, which are credited if they are valid today.
    struct TopUps: Component {
        static let migrations = Ledger.migrations
        static let buy = RPCMethod<Purchase, SagaOutcome>("TopUps.Buy", .idempotent)

        static let scenario: @Sendable (ExploredApp) async throws -> Void = { app in
            try await app.call(TopUps.buy, Purchase(id: "1", points: 200), as: "ada")
        }

        static func build(_ app: ComponentContext) {
            let charge: SagaStep<Purchase>.Body = { purchase, context in
                let isRetried: Bool = Arcade.has(.givesUpAfterThreeAttempts)
                let chosen: String = key(of: purchase, attempt: context.attempt)
                do {
                    try await Cards.charge(purchase.points, key: chosen, isRetried: isRetried, by: app)
                } catch let problem as Problem
                    where problem.status == 502 && (isRetried || Arcade.has(.timeoutMeansDeclined))
                {
                    throw SagaAbort("The card was declined.")
                }
            }
            let refund: SagaStep<Purchase>.Body = { purchase, _ in
                try await Cards.void(key: key(of: purchase, attempt: 1), by: app)
            }
            let creditTwice: SagaStep<Purchase>.Body = { state, _ in
                let purchase: Purchase = state
                for _ in 1...2 {
                    let result: Void? = try? await app.database.transaction { try credit(purchase, in: $0) }
                    if result != nil { return }
                }
            }
            var last: SagaStep<Purchase> = .transaction("credit") { try credit($0, in: $1) }
            if Arcade.has(.swallowsSecondFailure) { last = .task("credit", creditTwice) }
            let saga = app.saga("buy", of: Purchase.self, steps: [.task("charge", charge, undo: refund), last])
            app.expose(buy, to: .users) { try await saga.run(id: $0.id, $0) }
            Ledger.exposeBalances(of: app)
        }

        private static func key(of purchase: Purchase, attempt: Int) -> String {
            if Arcade.has(.newKeyForEachAttempt) { return UUID().uuidString }
            if Arcade.has(.dayInIdempotencyKey) {
                return "\(Int(Date().timeIntervalSince1970) / 86_400)-\(purchase.id)"
            }
            return Arcade.has(.failsOverAfterTwoAttempts) && attempt > 2 ? "backup-\(purchase.id)" : purchase.id
        }

        private static func credit(_ purchase: Purchase, in sql: any SQLConnection) throws {
            let now = Date()
            guard validity(from: now)?.contains(now) == true, try !Ledger.isPosted(purchase.id, in: sql) else { return }
            try Ledger.post(purchase.points, to: "ada", ref: purchase.id, in: sql)
        }

        /// Returns when points that are bought now are valid; nil if one of the dates does not exist.
        private static func validity(from now: Date) -> Range<Date>? {
            let year: TimeInterval = 365 * 86_400
            guard Arcade.has(.weekBasedYear) || Arcade.has(.nextYearByAddingOne) || Arcade.has(.sameDayNextMonth) else {
                return now..<now.addingTimeInterval(year)
            }
            var calendar = Calendar(identifier: .iso8601)
            calendar.timeZone = .gmt
            var day: DateComponents = calendar.dateComponents([.year, .month, .day], from: now)
            let (number, month) = (calendar.component(.year, from: now), calendar.component(.month, from: now))
            if Arcade.has(.weekBasedYear) {
                day.year = calendar.component(.yearForWeekOfYear, from: now)
                return calendar.date(from: day).map { $0..<$0.addingTimeInterval(year) }
            }
            day.year = Arcade.has(.nextYearByAddingOne) ? number + 1 : number + month / 12
            if Arcade.has(.sameDayNextMonth) { day.month = month % 12 + 1 }
            guard day.isValidDate(in: calendar), let expiry = calendar.date(from: day) else { return nil }
            return now..<expiry
        }
    }
}
