import ApusTesting

extension Arcade {
    /// Moves points from Ada to Bob, who may be in another partition.
    struct Gifts: Component {
        struct Gift: Codable, UserKeyed {
            let id: String, sender: String, recipient: String, points: Int

            var userKey: String { Arcade.has(.eventKeyedBySender) ? sender : recipient }
        }

        static let table: SQLQuery =
            "CREATE TABLE entries (account TEXT NOT NULL, ref TEXT NOT NULL, points BIGINT, PRIMARY KEY (account, ref))"
        static let migrations = [SQLMigration("1", statements: [table])]
        static let partitionKey: PartitionKey? = .user(tables: ["entries": "account"])
        static let give = RPCMethod<Purchase, NoContent>("Gifts.Give", .idempotent)
        static let sent = Event<Gift>("sent")
        static let subscriptions: [any AnyEvent] = [sent]

        static let scenario: @Sendable (ExploredApp) async throws -> Void = { app in
            try await app.call(Gifts.give, Purchase(id: "1", points: 200), as: "ada")
        }

        static func build(_ app: ComponentContext) {
            app.expose(give, to: .users) { purchase in
                let gift = Gift(
                    id: purchase.id, sender: try Caller.current.user, recipient: "bob", points: purchase.points)
                return try await app.once("give", key: gift.id, for: purchase) { sql in
                    try Ledger.post(-gift.points, to: gift.sender, ref: gift.id, in: sql)
                    if Arcade.has(.recipientInSendersPartition) {
                        try credit(gift, in: sql)
                    } else {
                        try sql.publish(sent, gift)
                    }
                    return NoContent()
                }
            }
            app.on(sent) { try credit($0, in: $1) }
            Ledger.exposeBalances(of: app)
        }

        private static func credit(_ gift: Gift, in sql: any SQLConnection) throws {
            try Ledger.post(gift.points, to: gift.recipient, ref: gift.id, in: sql)
        }
    }
}
