import Testing

@testable import ApusSecurity

@Suite struct SecretsTests {
    @Test func `no random word is handed out twice, across blocks and tasks`() async {
        let count = 10 * SecureRandom.blockWords + 1
        let words = await withTaskGroup(of: [UInt64].self) { group in
            for _ in 0..<4 { group.addTask { (0..<count).map { _ in SecureRandom().next() } } }
            return await group.reduce(into: Set<UInt64>()) { $0.formUnion($1) }
        }
        #expect(words.count == 4 * count && !words.contains(0))
    }

    @Test(arguments: [0, 1, 8, 12, 33]) func `every byte of a secret varies`(count: Int) {
        let secrets = (0..<20).map { _ in Secrets.randomBytes(count) }
        #expect(secrets.allSatisfy { $0.count == count })
        for index in 0..<count { #expect(Set(secrets.map { $0[index] }).count > 1) }
    }

    @Test func `a digest is the SHA-256 in base64url`() {
        // RFC 7636, appendix B.
        let digest = Secrets.digest("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk")
        #expect(digest == "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM")
    }
}
