import ApusSecurity
import ApusText
import Testing

@testable import shop

struct CardFingerprintTests {
    private let card: CardNumber
    private let other: CardNumber

    init() throws {
        card = try #require(CardNumber("4242 4242 4242 4242"))
        other = try #require(CardNumber("4000000000000002"))
    }

    @Test func theSameCardHasTheSameFingerprintAndAnotherDoesNot() {
        let fingerprint = CardFingerprint(key: Array(0..<32))
        #expect(fingerprint(card) == fingerprint(card))
        #expect(fingerprint(card) != fingerprint(other))
        #expect(fingerprint(card) != CardFingerprint(key: Array(1..<33))(card))
    }

    @Test func `a fingerprint stays comparable with the stored ones`() {
        let fingerprint = CardFingerprint(key: Array(0..<32))
        #expect(Base64URL.encode(fingerprint(card)) == "KtmyJNrXxh0nsbFItCHBs3kVjVyBVAUFxnKuG65WRoY")
    }
}
