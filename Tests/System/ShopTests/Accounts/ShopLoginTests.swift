import ApusSecurity
import ApusTesting
import Crypto
import HTTPTypes
import JWTKit
import Testing

@testable import ApusApp
@testable import shop

struct ShopLoginTests {
    private struct Claims: JWTPayload {
        let iss: IssuerClaim
        let sub: SubjectClaim
        let aud: AudienceClaim
        let clientID: String

        enum CodingKeys: String, CodingKey {
            case iss, sub, aud
            case clientID = "client_id"
        }

        func verify(using algorithm: some JWTAlgorithm) async throws {
            try aud.verifyIntendedAudience(includes: "shop")
        }
    }

    @Test func `another implementation accepts a login's token, and a refresh token works once`() async throws {
        try await Shop.test { app in
            let id = try await app.createAccount()
            let first = try await app.beginSession()
            #expect(first.tokenType == "Bearer")
            #expect(first.expiresIn == 900)
            let keys = try await JWTKeyCollection().add(jwksJSON: app.request(.get, "/.well-known/jwks.json").text)
            let claims = try await keys.verify(first.accessToken, as: Claims.self)
            #expect([claims.iss.value, claims.sub.value, claims.clientID] == ["apus-shop", id, "shop-app"])

            func refresh(_ tokens: SessionTokens) async throws -> TestResponse {
                try await app.request(.post, "/auth/refresh", body: #"{"refresh_token": "\#(tokens.refreshToken)"}"#)
            }
            let second: SessionTokens = try await refresh(first).decode()
            #expect(try await app.request(.get, "/cart", headers: second.bearer).status == 200)
            #expect(try await refresh(first).decode(Problem.self).slug == "invalid-refresh-token")
            for tokens in [first, second] {
                let rejected: Problem = try await app.request(.get, "/cart", headers: tokens.bearer).decode()
                #expect(rejected.slug == "invalid-token")
            }
            #expect(try await refresh(second).status == 401)

            for value in [nil, "Basic abc", "", "token", "Bearer nonsense"] {
                var headers = HTTPFields()
                headers[.authorization] = value
                let missing = try await app.request(.get, "/cart", headers: headers)
                #expect(try missing.decode(Problem.self).slug == "token-missing")
                #expect(missing.headers[.wwwAuthenticate] == "Bearer")
            }
            #expect(try await app.request(.get, "/cart", headers: first.bearer + second.bearer).status == 400)
        }
    }

    @Test func `a client has only its scopes, and only merchants and their programs manage the shop`() async throws {
        try await Shop.test { app in
            let buyer = try await app.createAccount("buyer")
            let owner = try await app.createMerchantAccount("owner")
            let store = try AuthStore(database: app.database(of: Auth.self))
            func grant(_ scopes: [String]?, for subject: String) async throws -> HTTPFields {
                let token = AccessToken(
                    issuer: "http://localhost", audience: "shop", subject: subject, clientID: "app", scopes: scopes,
                    sessionID: "grant", issuedAt: 0, expiresAt: 1 << 40)
                let key = try #require(try await store.signingKeys().first)
                let text = try token.signed(with: .init(rawRepresentation: key.privateKey), keyID: key.id)
                return [.authorization: "Bearer \(text)"]
            }
            func statuses(_ headers: HTTPFields) async throws -> [Int] {
                var found: [Int] = []
                for path in ["/admin/products", "/admin/orders", "/orders"] {
                    found.append(try await app.request(.get, path, headers: headers).status)
                }
                return found
            }
            #expect(try await statuses([:]) == [401, 401, 401])
            #expect(try await statuses(app.beginSession("buyer").bearer) == [403, 403, 200])
            #expect(try await statuses(app.beginSession("owner").bearer) == [200, 200, 200])
            #expect(try await statuses(grant(["merchant"], for: buyer)) == [403, 403, 403])
            #expect(try await statuses(grant(["orders"], for: owner)) == [403, 403, 200])
            #expect(try await statuses(grant(["merchant"], for: owner)) == [200, 200, 403])
            #expect(try await statuses(grant(nil, for: owner)) == [403, 403, 403])
            #expect(try await statuses(grant(["orders"], for: "app")) == [403, 403, 403])
            #expect(try await statuses(grant(["merchant"], for: "app")) == [200, 200, 403])

            let all = try await grant(ShopScope.allCases.map(\.rawValue), for: buyer)
            #expect(try await app.request(.get, "/users/\(buyer)", headers: all).status == 200)
            let body = #"{"password": "correct horse"}"#
            #expect(try await app.request(.delete, "/users/\(buyer)", headers: all, body: body).status == 403)
            #expect(try await app.request(.delete, "/users/\(buyer)", body: body, as: owner).status == 403)
            let narrow = try await app.request(.get, "/cart", headers: grant(["orders"], for: buyer))
            #expect(try narrow.decode(Problem.self).slug == "insufficient-scope")

            // The pages call their peers, which check no scopes.
            let token = try #require(try await grant(["profile"], for: owner)[.authorization]).trimmingPrefix("Bearer ")
            for path in [CartPages.path, MerchantProductList.path] {
                let page = try await app.request(.get, path, headers: [.cookie: "shop-session=none:\(token)"])
                #expect(page.headers[.location]?.hasPrefix(LoginPages.path) == true)
            }
        }
    }
}
