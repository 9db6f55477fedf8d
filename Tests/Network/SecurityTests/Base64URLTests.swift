import ApusPrimitives
import Foundation
import Testing

@testable import ApusSecurity

@Suite struct Base64URLTests {
    @Test func `every byte string comes back`() {
        var random = SeededRandom(seed: 1)
        for length in 0..<200 {
            let bytes = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
            let text = Base64URL.encode(bytes)
            #expect(Base64URL.decode(text.utf8) == bytes)
            let standard = Data(bytes).base64EncodedString()
                .replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
            #expect(text == standard)
        }
    }

    @Test(arguments: ["A", "AB=", "AB==", "A+BC", "A/BC", "AB C", "AB", "AAB"])
    func `non-canonical text is rejected`(text: String) {
        #expect(Base64URL.decode(text.utf8) == nil)
    }
}
