import ApusTesting
import Foundation
import Testing

@testable import ApusApp

/// Version 0.3.0 wrote the dates of events in the Julian calendar if they were before 15 October 1582.
struct StoredDateTests {
    private static let event = ApusApp.Event<[Date]>("dated")

    private func dates(in text: String) throws -> [Date] {
        try Self.event.payload(of: Message(key: nil, body: Array(#"["\#(text)"]"#.utf8)))
    }

    @Test(arguments: [
        ("0001-01-01T00:00:00Z", Date.distantPast.timeIntervalSince1970), ("0001-01-02T00:00:00Z", -62_135_683_200),
        ("1500-02-29T00:00:00Z", -14_825_894_400), ("1500-03-01T00:00:00Z", -14_825_808_000),
        ("1582-10-04T23:59:59Z", -12_219_292_801), ("1582-10-15T00:00:00Z", -12_219_292_800),
    ])
    func `an event of version 0_3_0 has the instant that was published`(text: String, time: Double) throws {
        let date = Date(timeIntervalSince1970: time)
        #expect(date.ISO8601Format() == text)
        #expect(try dates(in: text) == [date])
    }

    @Test(arguments: ["1500-03-01T00:00:00.000Z", "1500-03-01T00:00:00+00:00"])
    func `other spellings are in the Gregorian calendar`(text: String) throws {
        #expect(try dates(in: text) == [Date(timeIntervalSince1970: -14_826_672_000)])
    }

    @Test(arguments: ["2027-02-30T00:00:00Z", "1500-02-30T00:00:00Z", "1500-03-01T00:00:00Zjunk"])
    func `an event with a time that does not exist is rejected`(text: String) {
        #expect(throws: PoisonMessage.self) { try dates(in: text) }
    }

    @Test func `a new event keeps dates before 1582`() async throws {
        let times: [Double] = [-62_135_596_799, -14_825_894_400, -12_219_724_800, -12_219_292_801, -12_219_292_800]
        let dates = [Date.distantPast] + times.map(Date.init(timeIntervalSince1970:))
        try await DateAndUUIDTests.Clinic.test { app in
            try app.publish(DateAndUUIDTests.Visits.planned, dates)
            try await app.database(of: DateAndUUIDTests.Visits.self).transaction {
                try $0.publish(DateAndUUIDTests.Visits.planned, dates)
            }
            let events = try await app.settled().events(DateAndUUIDTests.Visits.planned)
            #expect(events == [dates, dates])
        }
    }
}
