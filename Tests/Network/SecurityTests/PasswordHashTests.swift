import Testing

@testable import ApusSecurity

@Suite struct PasswordHashTests {
    static let cheapCost = PasswordHash.Cost(log2N: 4, r: 8, p: 1)

    @Test func `no hash is made that could not be read back`() async {
        await #expect(throws: SecurityError.self) { try await PasswordHasher { .init(log2N: 4, r: 9, p: 1) }.hash("a") }
    }

    @Test func `scrypt as RFC 7914 has it`() throws {
        let salt = Array("SodiumChloride".utf8)
        let key = try PasswordHasher.derive(
            "pleaseletmein", salt: salt, cost: PasswordHash.Cost(log2N: 14, r: 8, p: 1))
        #expect(
            key.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined().hasPrefix(
                "7023bdcb3afd7348461c06cd81fd38eb"))
    }

    @Test func `the stored form comes back, and nothing else does`() throws {
        let hash = PasswordHash(
            cost: .owasp, salt: [UInt8](repeating: 1, count: 16), key: [UInt8](repeating: 2, count: 32))
        #expect(hash.encoded.hasPrefix("$scrypt$ln=14,r=8,p=5$"))
        #expect(PasswordHash(encoded: hash.encoded) == hash)
        for text in [
            "", "$", "plain", "$scrypt$ln=14,r=8$x$y", hash.encoded + "$", hash.encoded.dropLast().description,
            hash.encoded.replacing("ln=14", with: "ln=40"), hash.encoded.replacing("scrypt", with: "md5"),
        ] {
            #expect(PasswordHash(encoded: text) == nil)
        }
    }

    @Test func `the same characters typed differently are the same password`() throws {
        let salt = [UInt8](repeating: 3, count: 16)
        let composed = try PasswordHasher.derive("caf\u{E9}-12345", salt: salt, cost: Self.cheapCost)
        let decomposed = try PasswordHasher.derive("cafe\u{301}-12345", salt: salt, cost: Self.cheapCost)
        #expect(composed == decomposed)
    }

    @Test func `equal hashes of one password never look the same`() async throws {
        let hasher = PasswordHasher { Self.cheapCost }
        let first = try await hasher.hash("correct horse")
        let second = try await hasher.hash("correct horse")
        #expect(first != second)
        #expect(try await hasher.verify("correct horse", against: second))
        #expect(try await !hasher.verify("correct horsf", against: second))
        #expect(try await !hasher.verify("correct horse", against: nil))
    }
}
