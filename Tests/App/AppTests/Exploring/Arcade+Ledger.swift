import ApusTesting

extension Arcade {
    /// The ledger that each section keeps.
    enum Ledger {
        struct Entry: Codable { let account: String, ref: String, points: Int }

        struct Inquiry: Codable, UserKeyed {
            let account: String

            var userKey: String { Arcade.has(.inquiryKeyedByCaller) ? "ada" : account }
        }

        static let openingPoints = 1_000
        static let migrations = [
            SQLMigration("1", statements: ["CREATE TABLE entries (account TEXT, ref TEXT, points BIGINT)"])
        ]
        static let inquire = RPCMethod<Inquiry, Int>("Ledger.Inquire", .idempotent)

        static func exposeBalances(of app: ComponentContext) {
            app.expose(inquire, to: .users) { inquiry in
                try await app.database.read { try balance(of: inquiry.account, in: $0) }
            }
        }

        static func post(_ points: Int, to account: String, ref: String, in sql: any SQLConnection) throws {
            try sql.execute("INSERT INTO entries VALUES (\(account), \(ref), \(points))")
        }

        static func isPosted(_ ref: String, in sql: any SQLConnection) throws -> Bool {
            try !sql.query("SELECT 1 FROM entries WHERE ref = \(ref)").isEmpty
        }

        static func balance(of account: String, in sql: any SQLConnection) throws -> Int {
            let rows = try sql.query("SELECT COALESCE(SUM(points), 0) FROM entries WHERE account = \(account)")
            return try openingPoints + rows[0].decode(at: 0, as: Int.self)
        }
    }

    /// The provider of card payments, and its client. A point costs a cent.
    actor Cards {
        private struct Charge: Codable { let cents: Int }

        static let shared = Cards()
        static let fake: Fake = .http { request in
            let isVoid: Bool = request.method == "DELETE"
            let cents: Int = try isVoid ? 0 : JSONCoding.decode(Charge.self, from: request.body).cents
            await Cards.shared.record(cents, at: request.url)
            return OutboundResponse()
        }

        /// A key that is voided has 0, which also keeps a late charge out.
        private var charges: [String: Int] = [:]

        var total: Int { charges.values.reduce(0, +) }

        /// - Parameter isRetried: whether `app.http` itself makes up to three attempts.
        static func charge(_ cents: Int, key: String, isRetried: Bool = false, by app: ComponentContext) async throws {
            let headers: [String: String] = isRetried ? ["Idempotency-Key": key] : [:]
            try await app.http.send("POST", url(of: key), headers: headers, json: Charge(cents: cents))
        }

        static func void(key: String, by app: ComponentContext) async throws {
            try await app.http.send("DELETE", url(of: key))
        }

        private static func url(of key: String) -> String { "https://cards.example/charges/\(key)" }

        private func record(_ cents: Int, at url: String) { charges[url] = cents == 0 ? 0 : charges[url] ?? cents }
    }
}
