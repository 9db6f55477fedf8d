import ApusPrimitives
import ApusText
import Foundation
import Testing

@Suite struct Base64Tests {
    @Test func `every byte string comes back`() {
        var random = SeededRandom(seed: 1)
        for length in 0..<200 {
            let bytes = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
            let text = Base64URL.encode(bytes)
            #expect(Base64URL.decode(text.utf8) == bytes)
            let standard = Data(bytes).base64EncodedString()
                .replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
            #expect(text == standard)
            #expect(Data(strictBase64: Data(bytes).unpaddedBase64.utf8) == Data(bytes))
            #expect(Data(strictBase64: Data(bytes).base64EncodedData()) == Data(bytes))
        }
    }

    @Test(arguments: ["A", "AB=", "AB==", "A+BC", "A/BC", "AB C", "AB", "AAB", "AQ==", "AQ=A"])
    func `non-canonical text is rejected`(text: String) {
        #expect(Base64URL.decode(text.utf8) == nil)
    }

    @Test(arguments: ["A", "AQ=", "AAAAA", "A!==", "====", "AB\n=", "AR==", "AQ=A", "AQ===", "AAAA=", "A-B_"])
    func `text that Foundation might misread is rejected`(text: String) {
        #expect(Data(strictBase64: text.utf8) == nil)
    }
}
