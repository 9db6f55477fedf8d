import ApusParticipants
import ApusResilience
import ApusSQL
import ApusTransactions
import Foundation
import TestSupport
import TestTiers
import Testing

/// The services of docs/guides/transactions/participants.md: stock in Python on SQLite, and a wallet in Go on PostgreSQL.
@Suite(.serialized) struct ForeignParticipantTests {
    private struct Order: Codable {
        let pieces: Int
        let price: Int
    }

    private struct Services {
        /// The URLs of the stock and wallet services.
        let urls: [String]
        /// Returns "free|held" for both services.
        let pools: () async throws -> [String]
    }

    private static let wallet = Result {
        try ForeignProgram.go(
            "Transactions/Peers/Participants/go",
            environment: ["GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS="])
    }

    private static func path(_ name: String) -> String {
        ForeignProgram.tests.appending(path: "Transactions/Peers/Participants/\(name)").path
    }

    private func withServices(_ body: (Services) async throws -> Void) async throws {
        let (folder, server) = (try TemporaryDirectory(), try await PostgresServer.shared)
        let (schema, address) = (
            try String(contentsOfFile: Self.path("schema.sql"), encoding: .utf8), try await server.newDatabase()
        )
        try await server.sql(schema, at: address)
        let file = try SQLiteDatabase(path: folder.file("stock.sqlite"))
        try await file.transaction { connection in
            for statement in schema.split(separator: ";\n") {
                try connection.execute(SQLQuery(unchecked: String(statement)))
            }
        }
        let (wallet, ports) = (try Self.wallet.get(), try await freePorts(2))
        let programs = [
            try BackgroundProgram(["python3", Self.path("python/stock.py"), "\(ports[0])", folder.file("stock.sqlite")]
            ),
            try BackgroundProgram([wallet, "127.0.0.1:\(ports[1])", address + "?sslmode=disable"]),
        ]
        defer { withExtendedLifetime((programs, folder)) {} }
        let urls = ports.map { "http://127.0.0.1:\($0)/" }
        for url in urls {
            try await eventually { try await ForeignProgram(["curl", "-s", url]).outcome().status == 0 }
        }
        try await body(
            Services(urls: urls) {
                [
                    try await file.query("SELECT free || '|' || held FROM pool")[0].decode(at: 0),
                    try await server.sql("SELECT * FROM pool", at: address),
                ]
            })
    }

    @Test(.tags(.system)) func `both take part in a saga and in a TCC`() async throws {
        try await withServices { services in
            let (stockURL, walletURL) = (services.urls[0], services.urls[1])
            // sample
            let stock = try Participant<Amount>.http(stockURL)
            let wallet = try Participant<Amount>.http(walletURL)

            let saga = Saga<Order>(
                "buy",
                steps: [
                    SagaStep("take", at: stock) { Amount(amount: $0.pieces) },
                    SagaStep("pay", at: wallet) { Amount(amount: $0.price) },
                ])
            let tcc = Saga<Order>.tcc(
                "book",
                branches: [
                    .tcc("hold", at: stock) { Amount(amount: $0.pieces) },
                    .tcc("pay", at: wallet) { Amount(amount: $0.price) },
                ])
            // end
            for (transaction, left) in [(saga, ["99|0", "90|0"]), (tcc, ["98|0", "80|0"])] {
                let done = try await transaction.run(id: "\(transaction.name) &=+/é", Order(pieces: 1, price: 10))
                #expect(done?.phase == .succeeded)
                #expect(try await services.pools() == left)
                for (order, reason) in [
                    (Order(pieces: 1, price: 500), "not enough money"), (Order(pieces: 500, price: 1), "out of stock"),
                    (Order(pieces: .min, price: 1), "positive amount"),
                    (Order(pieces: 1, price: .min), "a positive amount"),
                ] {
                    let rejected = try await transaction.run(id: "\(transaction.name) \(reason)", order)
                    #expect(
                        rejected?.phase == .compensated && rejected?.error?.hasSuffix(reason) == true,
                        "\(rejected as Any)"
                    )
                    #expect(try await services.pools() == left)
                }
            }
        }
    }

    @Test(.tags(.system)) func `duplicate, empty and late calls change nothing, even concurrent ones`()
        async throws
    {
        let stories: [KeyValuePairs<SagaOperation, String>] = [
            [.action: "95|0", .action: "95|0", .compensation: "100|0", .compensation: "100|0", .action: "100|0"],
            [.compensation: "100|0", .action: "100|0", .compensation: "100|0"],
            [.try: "95|5", .try: "95|5", .cancel: "100|0", .cancel: "100|0", .try: "100|0"],
            [.cancel: "100|0", .try: "100|0", .cancel: "100|0"],
            [.try: "95|5", .confirm: "95|0", .confirm: "95|0", .try: "95|0"],
        ]
        try await withServices { services in
            let participants = try services.urls.map { try Participant<Amount>.http($0) }
            for (number, story) in stories.enumerated() {
                for (operation, pool) in story {
                    for participant in participants {
                        try await participant.call(
                            Amount(amount: 5), SagaContext(sagaID: "\(number)", step: "s", operation: operation))
                    }
                    #expect(try await services.pools() == [pool, pool], "story \(number), \(operation)")
                }
            }
            for round in 0..<Search.count(4, of: 300) {
                let pair: [SagaOperation] = round % 2 == 0 ? [.action, .compensation] : [.try, .cancel]
                try await withThrowingDiscardingTaskGroup { group in
                    for participant in participants {
                        for operation in (pair + pair).shuffled() {
                            let context = SagaContext(sagaID: "race \(round)", step: "s", operation: operation)
                            group.addTask { try await participant.call(Amount(amount: 5), context) }
                        }
                    }
                }
            }
            for url in services.urls {
                for (query, body, status) in [
                    ("gid=1&branch_id=b&op=x", "{\"amount\":1}", "400"), ("op=try", "{\"amount\":1}", "400"),
                    ("gid=1&branch_id=b&op=try", "{\"amount\":-1}", "409"), ("gid=1&branch_id=b&op=try", "[", "409"),
                    ("gid=1&branch_id=b&op=cancel", "[", "200"),
                ] {
                    let answer = try await ForeignProgram([
                        "curl", "-s", "-w", "%{http_code}", "-d", body, "\(url)?\(query)",
                    ]).run()
                    #expect(answer.hasSuffix(status), "\(query) \(body)")
                }
            }
            #expect(try await services.pools() == ["95|0", "95|0"])
        }
    }

    @Test func `the page shows these files, of under forty lines each, and the samples that run here`() throws {
        func shown(_ language: String) throws -> [String] {
            try PageSamples.blocks(of: "docs/guides/transactions/participants.md", from: "```\(language)", to: "```")
        }
        for (language, name) in [("python", "python/stock.py"), ("go", "go/wallet.go"), ("sql", "schema.sql")] {
            let text = try String(contentsOfFile: Self.path(name), encoding: .utf8)
            #expect(try shown(language).contains(String(text.replacing("\t", with: "    ").dropLast())), "\(name)")
            #expect(text.count { $0 == "\n" } < 40)
        }
        let samples = try ["ForeignParticipantTests", "SwiftParticipantTests"].flatMap {
            try PageSamples.blocks(
                of: "Tests/Transactions/ParticipantsTests/\($0).swift", from: "// sample", to: "// end")
        }
        #expect(try PageSamples.missing(samples, from: "docs/guides/transactions/participants.md") == [])
    }
}
