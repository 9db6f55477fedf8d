import ApusText
import Foundation
import Testing

struct ISOTimeWritingTests {
    @Test(arguments: [
        "0001-01-01T00:00:00Z", "1500-03-01T12:00:00Z", "1969-12-31T23:59:59.750Z", "2027-01-15T08:00:00.123Z",
        "2027-01-15T08:00:00.000001Z", "2027-01-15T08:00:00.000000119Z", "9999-12-31T23:59:59Z",
    ])
    func `a date is written with the digits that it needs`(text: String) throws {
        let date = try #require(ISOTime(text)).date
        #expect(ISOTime(date, precision: .exact)?.text == text)
    }

    @Test func `the last instant of 9999 stays in that year`() throws {
        let date = try #require(ISOTime("9999-12-31T23:59:59.9999999Z")).date
        let text = try #require(ISOTime(date, precision: .exact)).text
        #expect(ISOTime(text)?.date == date)
        #expect(ISOTime(date, precision: .milliseconds)?.text == "9999-12-31T23:59:59.999Z")
    }

    @Test(arguments: ["0001-01-01T00:00:00+01:00", "9999-12-31T23:59:59-01:00"])
    func `a time that could not be written is not read`(text: String) {
        #expect(ISOTime(text) == nil)
    }

    @Test(arguments: [Double.nan, .infinity, -62_135_596_801, 253_402_300_801])
    func `a date outside the years 1 to 9999 has no text`(time: Double) {
        #expect(ISOTime(Date(timeIntervalSince1970: time), precision: .exact) == nil)
    }
}
