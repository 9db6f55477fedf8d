import ApusTesting
import Testing

@testable import ApusApp

struct AppSagaVersionsTests {
    struct Travel: App {
        static let components: [any Component.Type] = [Trips.self]
    }

    struct Trip: Codable {
        var seat: String
        var ticket: Int?
        var note: String?
    }

    struct Trips: Component {
        static let book: RPCMethod<Trip, Bool> = .init("Trips.Book", .idempotent)

        static func build(_ app: ComponentContext) {
            let saga = app.saga("book", of: Trip.self, steps: [SagaStep("issue") { trip, _ in trip.ticket = 7 }])
            app.expose(book, to: .anyone) { try await saga.start(id: "1", $0) }
        }
    }

    /// Each case has the state with which another version began, its stored state, and its step.
    @Test(arguments: [
        (#"{"meal":"a/b","note":"n","seat":"A"}"#, #"{"meal":"a\/b","note":"n","seat":"A","ticket":7}"#, "issue"),
        (#"{"meal":"x","note":"n","seat":"A"}"#, #"{"gate":1,"meal":"x","note":"n","seat":"A"}"#, "issue"),
        (#"{"seat":"A"}"#, #"{"seat":"A","ticket":7}"#, "print"),
    ])
    func `a request for a saga of another version is a repetition`(first: String, stored: String, step: String)
        async throws
    {
        try await Travel.test { app in
            let trip = Trip(seat: "A", note: "n")
            #expect(try await app.call(Trips.book, trip))
            let database = try await app.settled().database(of: Trips.self)
            try await database.execute("UPDATE apus_saga_ids SET fingerprint = \(Fingerprint.of(json: first))")
            try await database.execute(
                "UPDATE apus_sagas SET state = \(stored), steps = replace(steps, 'issue', \(step))")
            #expect(try await !app.call(Trips.book, trip))
            let problem = await #expect(throws: Problem.self) {
                try await app.call(Trips.book, Trip(seat: "B", note: "n"))
            }
            #expect(problem?.status == 409)
            try await database.execute("UPDATE apus_saga_ids SET fingerprint = fingerprint || '.'")
            #expect(try await !app.call(Trips.book, trip))
            await expectProblem(409) { try await app.call(Trips.book, trip, as: "bob") }
        }
    }

    @Test func `a test names a saga that its version cannot run`() async throws {
        try await Travel.test { app in
            _ = try await app.call(Trips.book, Trip(seat: "A"))
            try await app.settled().database(of: Trips.self).execute(
                "UPDATE apus_sagas SET phase = 'running', ended_at_ms = NULL, due_at_ms = 0, steps = '0;new,0,0,0,,,'")
            let error = await #expect(throws: AppError.self) { try await app.settled() }
            #expect(error?.description.contains("is parked (the saga book no longer has the step new)") == true)
            app.allowFailures(of: "book")
        }
    }
}
