import ApusPrimitives
import Testing

@Suite struct HTTPDateTests {
    private let now: Int64 = 1_797_645_600  // Sat, 19 Dec 2026 02:00:00 GMT

    private func read(_ text: String) -> Int64? { HTTPDate(text, now: now)?.unixSeconds }

    @Test(arguments: [
        "Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
        "Sun Nov 06 08:49:37 1994",
    ]) func everyFormIsRead(text: String) throws {
        let date = try #require(HTTPDate(text, now: now))
        #expect(date.unixSeconds == 784_111_777)
        #expect(date.description == "Sun, 06 Nov 1994 08:49:37 GMT")
    }

    @Test func whatIsWrittenIsReadAgain() {
        var random = SeededRandom(seed: 5)
        let years = HTTPDate(unixSeconds: .min).unixSeconds...HTTPDate(unixSeconds: .max).unixSeconds
        for _ in 0..<5_000 {
            let date = HTTPDate(unixSeconds: .random(in: years, using: &random))
            #expect(HTTPDate(date.description, now: now) == date)
        }
    }

    @Test func theDaysOfTheWeekAndTheEndsOfYearsAreRight() {
        #expect(HTTPDate(unixSeconds: 0).description == "Thu, 01 Jan 1970 00:00:00 GMT")
        #expect(HTTPDate(unixSeconds: -1).description == "Wed, 31 Dec 1969 23:59:59 GMT")
        #expect(HTTPDate(unixSeconds: 951_782_400).description == "Tue, 29 Feb 2000 00:00:00 GMT")
        #expect(HTTPDate(unixSeconds: now).description == "Sat, 19 Dec 2026 02:00:00 GMT")
        #expect(HTTPDate(unixSeconds: .max).description == "Fri, 31 Dec 9999 23:59:59 GMT")
        #expect(HTTPDate(unixSeconds: .min).description == "Mon, 01 Jan 0001 00:00:00 GMT")
    }

    @Test func aYearOfTwoDigitsIsAtMostFiftyYearsAhead() {
        #expect(read("Saturday, 19-Dec-76 02:00:00 GMT") == read("Sat, 19 Dec 2076 02:00:00 GMT"))
        #expect(read("Saturday, 19-Dec-76 02:00:01 GMT") == read("Sun, 19 Dec 1976 02:00:01 GMT"))
        #expect(read("Friday, 31-Dec-99 23:59:59 GMT") == read("Fri, 31 Dec 1999 23:59:59 GMT"))
        #expect(read("Saturday, 01-Jan-00 00:00:00 GMT") == read("Sat, 01 Jan 2000 00:00:00 GMT"))
        let late: Int64 = 4_070_908_800  // Thu, 01 Jan 2099 00:00:00 GMT
        #expect(
            HTTPDate("Friday, 01-Jan-05 00:00:00 GMT", now: late)?.description == "Thu, 01 Jan 2105 00:00:00 GMT")
    }

    @Test func aLeapSecondIsTheOneAfterIt() {
        #expect(read("Sat, 31 Dec 2016 23:59:60 GMT") == read("Sun, 01 Jan 2017 00:00:00 GMT"))
    }

    @Test(arguments: [
        "", ",", " ", "0", "now", "Sun", "Sun, ", "Sun, 06 Nov 1994", "Sun, 06 Nov 1994 08:49:37",
        "Sun, 06 Nov 1994 08:49:37 UTC", "Sun, 06 Nov 1994 08:49:37 +0000", "Sun, 06 nov 1994 08:49:37 GMT",
        "sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06 Nov 1994 08:49:37 GMT", "Sun, 06-Nov-94 08:49:37 GMT",
        "Sunday, 06-Nov-1994 08:49:37 GMT", "Xyz, 06 Nov 1994 08:49:37 GMT", "Sun, 06 Nix 1994 08:49:37 GMT",
        "Sun, 00 Nov 1994 08:49:37 GMT", "Sun, 31 Nov 1994 08:49:37 GMT", "Wed, 29 Feb 1995 08:49:37 GMT",
        "Thu, 29 Feb 1900 08:49:37 GMT", "Sun, 06 Nov 1994 24:00:00 GMT", "Sun, 06 Nov 1994 08:60:37 GMT",
        "Sun, 06 Nov 1994 08:49:61 GMT", "Sun, +6 Nov 1994 08:49:37 GMT", "Sun,  6 Nov 1994 08:49:37 GMT",
        "Sun, 06 Nov 1994 08:49:37 GMT ", " Sun, 06 Nov 1994 08:49:37 GMT", "Sun, 06 Nov 0000 08:49:37 GMT",
        "Sun Nov 6 08:49:37 1994", "Sun Nov    08:49:37 1994", "Sun, 06 Nov 19\u{0664}4 08:49:37 GMT",
    ]) func anythingElseIsNoDate(text: String) {
        #expect(HTTPDate(text, now: now) == nil)
    }
}
