import Foundation
import Testing

@testable import ApusSecurity

struct OAuthClientTests {
    func client(_ uris: String..., isPublic: Bool = true) throws -> OAuthClient {
        try OAuthClient.register(name: "App", redirectURIs: uris, scopes: ["a"], isPublic: isPublic).client
    }

    @Test(arguments: [
        "", "/cb", "http://app.example/cb", "https://app.example/cb#", "https://*.example/cb", "https://u@app.example/",
        "javascript:alert(1)", "data:text/html,x", "https:///cb", "https://app.example/a b",
        "http://127.0.0.1.example/",
    ])
    func `an unsafe redirect URI cannot be registered`(uri: String) {
        #expect(throws: SecurityError.self) { try client(uri) }
    }

    @Test func `a redirect URI matches exactly, but for the loopback port of a public client`() throws {
        let app = try client(
            "https://app.example/cb", "http://127.0.0.1/cb", "http://[::1]:1/cb", "com.example.app:/cb")
        for uri in app.redirectURIs + ["http://127.0.0.1:5000/cb", "http://[::1]:5000/cb"] {
            #expect(RedirectURI.isRegistered(uri, for: app))
        }
        for uri in [
            "https://app.example/cb/", "https://app.example/cb?a", "https://APP.example/cb",
            "https://app.example:444/cb",
            "https://app.example/x/../cb", "http://127.0.0.1:1@evil.example/cb", "http://127.0.0.1:+1/cb",
            "http://127.0.0.1:1/x",
        ] {
            #expect(!RedirectURI.isRegistered(uri, for: app))
        }
        #expect(
            try !RedirectURI.isRegistered("http://127.0.0.1:1/cb", for: client("http://127.0.0.1/cb", isPublic: false)))
    }

    @Test func `a client that could do nothing, or too much, is rejected`() {
        for scopes in [[], ["a b"], ["\""], (0...OAuthClient.maxEntries).map { "\($0)" }] {
            #expect(throws: SecurityError.self) {
                try OAuthClient.register(name: "a", scopes: scopes, actsAsItself: true)
            }
        }
        #expect(throws: SecurityError.self) { try client() }
        #expect(throws: SecurityError.self) {
            try OAuthClient.register(name: "a", scopes: ["a"], isPublic: true, actsAsItself: true)
        }
    }

    @Test func `a stored client still has its secret`() throws {
        let stored = """
            {"id":"c","name":"n","redirectURIs":[],"scopes":["a"],"actsAsItself":true,"isResourceServer":false,"secretDigest":"d"}
            """
        #expect(try JSONDecoder().decode(OAuthClient.self, from: Data(stored.utf8)).secretDigest == "d")
    }
}
