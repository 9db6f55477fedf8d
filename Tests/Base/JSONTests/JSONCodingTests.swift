import ApusJSON
import Foundation
import Testing

/// Tests realistic request bodies, and the errors for those that cannot be read.
@Suite struct JSONCodingTests {
    struct Line: Decodable, Equatable {
        var quantity: Int64
        var weight: Double?
    }

    struct Order: Decodable, Equatable {
        var lines: [Line]
    }

    private func decode<Value: Decodable>(_ text: String, as type: Value.Type, strictly: Bool) throws -> Value {
        try JSONCoding.decode(type, from: Array(text.utf8), strictly: strictly)
    }

    @Test(arguments: [0, 30], [("\u{E9}", "e\u{301}"), ("K", #"\u212A"#), ("\u{212A}", "K")])
    func `names that a dictionary would merge are duplicates`(others: Int, names: (String, String)) throws {
        let start: String = "{" + (0..<others).map { "\"m\($0)\":0," }.joined() + "\"\(names.0)\":1,"
        #expect(try decode(start + #""x":2}"#, as: [String: Int].self, strictly: true).count == others + 2)
        let error = #expect(throws: JSONScanner.Malformed.self) {
            try JSONScanner.check(Array((start + "\"\(names.1)\":2}").utf8))
        }
        #expect(error?.reason.hasPrefix("duplicate member name") == true)
    }

    @Test(arguments: [true, false])
    func `a byte-order mark is skipped, and a wide encoding is rejected`(strictly: Bool) throws {
        let text = #"{"quantity":2}"#
        #expect(try decode("\u{FEFF}" + text, as: Line.self, strictly: strictly) == Line(quantity: 2))
        for encoding in [String.Encoding.utf16LittleEndian, .utf16BigEndian, .utf16] {
            let bytes = Array(try #require(text.data(using: encoding)))
            let problem = #expect(throws: Problem.self) {
                try JSONCoding.decode(Line.self, from: bytes, strictly: strictly)
            }
            #expect(problem?.status == 400)
            #expect(problem?.detail?.hasSuffix("JSON must be sent as UTF-8.") == true)
        }
        #expect(try decode(#""é""#, as: String.self, strictly: strictly) == "é")
    }

    @Test(arguments: [true, false])
    func `a number that does not fit names its field`(strictly: Bool) throws {
        for (number, detail) in [
            ("1.5", #""lines[1].quantity" must be a whole number."#),
            ("99999999999999999999", #""lines[1].quantity" is not valid: the number is out of range."#),
            (#""2""#, #""lines[1].quantity" must be a whole number."#),
            ("1,\"weight\":1e999", #""lines[1].weight" is not valid: the number is out of range."#),
        ] {
            let problem = try #require(throws: Problem.self) {
                try decode(
                    #"{"lines":[{"quantity":1},{"quantity":\#(number)}]}"#, as: Order.self, strictly: strictly)
            }
            #expect(problem.status == 422)
            #expect(problem.detail == detail)
        }
        let top = try #require(throws: Problem.self) { try decode("1.5", as: Int.self, strictly: strictly) }
        #expect(top.detail == "The body must be a whole number.")
        #expect(try decode(#"{"quantity":2.0}"#, as: Line.self, strictly: strictly) == Line(quantity: 2))
    }

    @Test func `unknown members do not hide what is wrong`() throws {
        let problem = try #require(throws: Problem.self) {
            try decode(
                #"{"lines":[{"quantity":1,"colour":"red"},{"quantity":1.5}]}"#, as: Order.self, strictly: false)
        }
        #expect(problem.extensions["field"] == "lines[1].quantity")
    }
}
