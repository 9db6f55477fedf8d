import ApusText
import Testing

struct AuthorizationHeaderTests {
    @Test func `the scheme is read in any case, and the token is trimmed`() {
        for value in ["Bearer a.b", "  bEARER a.b", "Bearer   a.b\t", "Bearer \u{FEFF}a.b\u{A0}"] {
            #expect(AuthorizationHeader.bearerToken(in: value) == "a.b")
        }
    }

    @Test func `another scheme, or none, has no token`() {
        for value in ["", " ", "Bear", "Bearer", "Bearer ", "Bearera.b", "Bearers a.b", "Bearer\ta.b", "Basic a.b"] {
            #expect(AuthorizationHeader.bearerToken(in: value) == nil)
        }
    }

    @Test(
        arguments: [
            ("Bearer a:b", "a:b"), ("basic dTpwOnE=", "p:q"), ("Basic OnA=", "p"), ("Basic dTo=", ""),
            ("Basic dQ==", nil),
            ("Basic !", nil), ("Digest dTpw", nil),
        ] as [(String, String?)])
    func `a password is what follows the first colon of Basic credentials`(value: String, expected: String?) {
        #expect(AuthorizationHeader.tokenOrPassword(in: value) == expected)
    }
}
