import ApusTesting
import ServiceLifecycle
import Testing

struct AppJobTests {
    struct Office: App {
        static let components: [any Component.Type] = [Reports.self]
    }

    struct Reports: Journaling {
        static func build(_ app: ComponentContext) {
            app.every(.seconds(60), "report") {
                try await app.database.transaction { try $0.note("report") }
                throw AppError("a failed run must not be repeated early")
            }
            // Work on the machine's clock must not hold up the manual one.
            app.run([PeriodicWork(name: "idling", pause: { .seconds(3_600) }, logger: app.logger) {}])
        }
    }

    @Test func `a job keeps its schedule across a crash`() async throws {
        try await Office.test(logLevel: .error) { app in
            #expect(try await app.journal(of: Reports.self).count == 1)
            try await app.advance(by: .seconds(40))
            try await app.crash(Reports.self)
            for (seconds, runs) in [(19, 1), (1, 2), (180, 5)] {
                try await app.advance(by: .seconds(seconds))
                #expect(try await app.journal(of: Reports.self).count == runs)
            }
        }
    }

    @Test func `a job runs once for all the intervals that it has missed`() async throws {
        try await Office.test(logLevel: .error) { app in
            try app.stop(Reports.self)
            try await app.advance(by: .seconds(600))
            try await app.start(Reports.self)
            #expect(try await app.journal(of: Reports.self).count == 2)
        }
    }
}
