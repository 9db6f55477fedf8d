import ApusCoordination
import ApusPrimitives
import ApusTesting
import Foundation

extension Arcade {
    /// Sells games for points, and responds whether the player had enough.
    struct Counter: Component {
        private struct BalanceCache {
            var version = 0
            var balance: Int?
        }

        static let migrations =
            Ledger.migrations + [
                SQLMigration("2", statements: ["CREATE TABLE leases (until BIGINT)", "INSERT INTO leases VALUES (0)"])
            ]
        static let spend = RPCMethod<Purchase, Bool>("Counter.Spend", .idempotent)
        private static let handled = Locked<Set<String>>([])
        private static let busy: Problem = .unavailable("Another purchase is in progress.")

        /// Ada can afford only one of the purchases. Without a fault, her requests do not overlap.
        static let scenario: @Sendable (ExploredApp) async throws -> Void = { app in
            async let shown: Int? = try? app.call(Ledger.inquire, Ledger.Inquiry(account: "ada"), as: "ada")
            try await app.advance(by: .milliseconds(100))
            async let first: Bool? = try? app.call(Counter.spend, Purchase(id: "1", points: 400), as: "ada")
            try await app.advance(by: .milliseconds(500))
            _ = try? await app.call(Counter.spend, Purchase(id: "2", points: 700), as: "ada")
            _ = await shown
            _ = await first
        }

        static func resetStaticState() async { handled.withLock { $0 = [] } }

        static func build(_ app: ComponentContext) {
            let cache = Locked(BalanceCache())
            let isBusy = Locked(false)
            app.expose(spend, to: .users) { purchase in
                var mayHaveChanged = true
                defer { if mayHaveChanged { cache.withLock { $0 = BalanceCache(version: $0.version + 1) } } }
                mayHaveChanged = try await sell(purchase, isBusy: isBusy, in: app)
                return mayHaveChanged
            }
            guard Arcade.has(.staleCacheFill) || Arcade.has(.cacheInEachInstance) else {
                return Ledger.exposeBalances(of: app)
            }
            app.expose(Ledger.inquire, to: .users) { inquiry in
                let known: BalanceCache = cache.withLock { $0 }
                if let balance = known.balance { return balance }
                let balance: Int = try await app.database.read { try Ledger.balance(of: inquiry.account, in: $0) }
                cache.withLock {
                    if $0.version == known.version || Arcade.has(.staleCacheFill) { $0.balance = balance }
                }
                return balance
            }
        }

        private static func sell(_ purchase: Purchase, isBusy: Locked<Bool>, in app: ComponentContext) async throws
            -> Bool
        {
            if Arcade.has(.lockWithoutFencing) {
                let locks = LockClient(store: app.store, holder: app.instance.id, logger: app.logger)
                return try await locks.mutex("ada").withLock { _ in try await checkThenDebit(purchase, in: app) }
            }
            if Arcade.has(.leaseInTable) {
                let now = Int(Date().timeIntervalSince1970)
                let taken = try await app.database.execute(
                    "UPDATE leases SET until = \(now + 30) WHERE until <= \(now)")
                guard taken == 1 else { throw busy }
                let isSold: Bool = try await checkThenDebit(purchase, in: app)
                try await app.database.execute("UPDATE leases SET until = 0")
                return isSold
            }
            if Arcade.has(.mutexInProcess) {
                guard !isBusy.withLock({ exchange(&$0, with: true) }) else { throw busy }
                defer { isBusy.withLock { $0 = false } }
                return try await checkThenDebit(purchase, in: app)
            }
            if Arcade.has(.checkBeforeSlowCall) { return try await checkThenDebit(purchase, in: app) }
            return try await app.database.transaction { sql in
                if let result = try earlyResult(of: purchase, in: sql) { return result }
                try debit(purchase, in: sql)
                return true
            }
        }

        private static func checkThenDebit(_ purchase: Purchase, in app: ComponentContext) async throws -> Bool {
            let early: Bool? = try await app.database.read { try earlyResult(of: purchase, in: $0) }
            if let early { return early }
            if Arcade.has(.checkBeforeSlowCall) { try await Fake.call("Fraud.Check", with: purchase.id) {} }
            try await app.database.transaction { try debit(purchase, in: $0) }
            return true
        }

        /// Returns true for a repetition, false if the points are too few, and nil if the purchase is due.
        private static func earlyResult(of purchase: Purchase, in sql: any SQLConnection) throws -> Bool? {
            if Arcade.has(.deduplicationInStatic) {
                if !handled.withLock({ $0.insert(purchase.id).inserted }) { return true }
            } else if try Ledger.isPosted(purchase.id, in: sql) {
                return true
            }
            return try Ledger.balance(of: "ada", in: sql) < purchase.points ? false : nil
        }

        private static func debit(_ purchase: Purchase, in sql: any SQLConnection) throws {
            try Ledger.post(-purchase.points, to: "ada", ref: purchase.id, in: sql)
            try Ledger.post(purchase.points, to: "house", ref: purchase.id, in: sql)
        }
    }
}
