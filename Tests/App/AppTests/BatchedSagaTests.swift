import ApusTesting
import Testing

/// The array forms of a saga's start and end.
struct BatchedSagaTests {
    struct Loan: Codable, Equatable {
        let id: String
        let book: String
        var note: String?
    }

    struct Loans: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE attempts (id TEXT NOT NULL)"])]
        static let lend = RPCMethod<Loan, Bool>("Loans.Lend")
        static let ended = Event<Loan>("loans")

        static func build(_ app: ComponentContext) {
            let find: SagaStep<Loan> = .transaction("find") { loan, _ in
                if loan.book == "lost" { throw SagaAbort("It is lost.") }
            }
            let saga = app.saga(
                "loan", of: Loan.self, steps: [find],
                endedEach: { ends, sql in
                    let loans = ends.map { end in
                        Loan(
                            id: end.state.id, book: end.state.book,
                            note: end.status.failedStep.map { "\($0): \(end.status.rejection ?? "-")" })
                    }
                    try sql.publish(ended, each: loans, key: \.book, id: \.id)
                })
            let start = saga.batchedStart(key: { (loan: Loan) in loan.book }) { loans, sql in
                try sql.execute(each: loans) { "INSERT INTO attempts VALUES (\($0.id))" }
                return loans.map { $0.book == "rare" ? Problem.forbidden("It stays here.") : nil }
            }
            app.expose(lend, to: .users) { try await start(id: $0.id, $0, with: $0) }
        }
    }

    struct Library: App {
        static let components: [any Component.Type] = [Loans.self]
    }

    @Test func `a start is rejected or repeated alone, and each end is published once`() async throws {
        try await Library.test { app in
            let loans = [Loan(id: "a", book: "x/y"), Loan(id: "b", book: "lost"), Loan(id: "a", book: "x/y")]
            var areNew: [Bool] = []
            for loan in loans { areNew.append(try await app.call(Loans.lend, loan, as: "ada")) }
            #expect(areNew == [true, true, false])
            let problem = await #expect(throws: Problem.self) {
                try await app.call(Loans.lend, Loan(id: "c", book: "rare"), as: "ada")
            }
            #expect(problem?.status == 403)

            try await app.settled()
            let attempts = try await app.database(of: Loans.self).query("SELECT id FROM attempts", as: String.self)
            #expect(attempts == ["a", "b", "c"])
            let events = try app.events(Loans.ended).sorted { $0.id < $1.id }
            #expect(events == [loans[0], Loan(id: "b", book: "lost", note: "find: It is lost.")])
        }
    }
}
