import ApusText
import Foundation
import Testing

@Suite struct CombiningMarksTests {
    private func marks(_ pairs: Int) -> String { "a" + String(repeating: "\u{301}\u{316}", count: pairs) }

    @Test(arguments: [0, 1, 255, 256, 700])
    func `a run is found at any position, and only above the limit`(offset: Int) {
        let text =
            String(repeating: "x", count: offset)
            + marks(CombiningMarks.maxRun / 2).unicodeScalars.dropFirst().map(String.init).joined()
        #expect(!CombiningMarks.exceed(in: text))
        #expect(CombiningMarks.exceed(in: text + "\u{301}"))
    }

    @Test func `the longest password keeps its exact normal form`() {
        let password = marks(2047)
        #expect(!CombiningMarks.exceed(CombiningMarks.maxRunInValue, in: password))
        #expect(password.plain.nfkc.utf8.elementsEqual(password.precomposedStringWithCompatibilityMapping.utf8))
    }

    @Test func `long text is normalized, and has no long run afterwards`() {
        #expect(String(repeating: "e\u{308}", count: 5000).plain.utf8.count == 10_000)
        #expect(!CombiningMarks.exceed(in: marks(40_000).plain))
    }
}
