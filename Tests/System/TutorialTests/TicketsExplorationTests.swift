import ApusTesting
import Testing

@testable import tickets

struct TicketsExplorationTests {
    @Test func `a seat is never sold twice`() async throws {
        let report = try await Tickets.explore { app in
            async let ada = app.call(Bookings.book, BookingRequest(id: "1", seat: "A1"), as: "ada")
            async let bo = app.call(Bookings.book, BookingRequest(id: "2", seat: "A1"), as: "bo")
            _ = try? await (ada, bo)
        } check: { app in
            let bookings = try await app.count(Bookings.self, "bookings")
            #expect(bookings <= 1)
            #expect(try await app.count(Seats.self, "holds") == bookings)
            #expect(try await app.count(Mailer.self, "mails") == bookings)
        }
        #expect(report.points >= 12 && report.singleFaults >= 7 * report.points && report.combinations > 0)
    }
}
