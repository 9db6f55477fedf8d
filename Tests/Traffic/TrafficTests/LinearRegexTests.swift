import ApusPrimitives
import Testing

@testable import ApusPatterns

@Suite struct LinearRegexTests {
    private func matches(_ pattern: String, _ text: String) throws -> Bool {
        try Array(text.utf8).withUnsafeBytes(LinearRegex(pattern).matches)
    }

    @Test(arguments: [
        (#"/users/\d+"#, "/users/17", "/users/17/x"), ("^(.*?;)?(user=ann)(;.*)?$", "a=b;user=ann", "user=anna"),
        ("(?i)a[b-d]", "AC", "AE"), ("(?i:a)b", "Ab", "AB"), ("(?i)[^a]", "b", "A"), ("caf.", "café", "cafés"),
        ("[[:xdigit:]]{2,3}", "fF0", "f"), (#"[]\w-]+"#, "a]-", "a."), (#".*\bv2\b.*"#, "a v2", "av2"),
        (#"\x41\x{e9}\S"#, "Aéx", "Aé "), ("/{id}", "/{id}", "/7"), ("(?P<n>a|)", "", "b"),
    ])
    func `a pattern must match the whole text`(pattern: String, good: String, bad: String) throws {
        #expect(try matches(pattern, good))
        #expect(try !matches(pattern, bad))
    }

    @Test(arguments: [
        "*", "a**", "(a", "a)", "[a", "[z-a]", "a{3,2}", "(?!a)", #"(a)\1"#, "\\", "(a{100}){100}", "(?i){999999999}",
        String(repeating: "(", count: 4_000),
    ])
    func `an invalid or oversized pattern is rejected`(pattern: String) {
        #expect(throws: LinearRegex.Invalid.self) { try LinearRegex(pattern) }
    }

    @Test func `patterns that make backtracking exponential finish`() throws {
        for pattern in ["(a+)+b", "(a|a)*b", "(a*)*b"] {
            #expect(try !matches(pattern, String(repeating: "a", count: 2_000)))
        }
    }

    @Test func `random patterns match and replace like the standard library's`() throws {
        var random = SeededRandom(seed: 1)
        func pick(_ choices: String...) -> String { choices[Int.random(in: choices.indices, using: &random)] }
        func pattern(_ depth: Int) -> String {
            guard depth > 0 else { return pick("a", "b", ".", "[^a]") }
            let group = "(\(pattern(depth - 1))\(pick("", "|"))\(pattern(depth - 1)))"
            return group + pick("", "*", "+", "?", "*?", "+?", "{1,2}") + pattern(0)
        }
        for round in 0..<100 {
            let source = pattern(1 + round % 2)
            let (ours, theirs) = (try LinearRegex(source), try Regex(source))
            for length in 0..<9 {
                let text = (0..<length).map { _ in pick("a", "b") }.joined()
                #expect(try matches(source, text) == (text.wholeMatch(of: theirs) != nil), "\(source) \(text)")
                let replaced = Array(text.replacing(theirs, with: "-").utf8)
                #expect(ours.replacing(in: Array(text.utf8), with: "-") == replaced, "\(source) \(text)")
            }
        }
    }

    @Test func `replacements are bounded`() throws {
        let text = [UInt8](repeating: 0x61, count: LinearRegex.maxReplacements)
        #expect(try LinearRegex("a").replacing(in: text, with: "") == [])
        #expect(try LinearRegex("a").replacing(in: text + [0x61], with: "") == nil)
    }
}
