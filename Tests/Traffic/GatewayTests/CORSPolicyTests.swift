import NIOCore
import Testing

@testable import ApusGateway

@Suite struct CORSPolicyTests {
    private func allows(_ allowed: String, _ origin: String) throws -> Bool {
        let policy = try CORSPolicy(origins: [allowed])
        return Array(origin.utf8).withUnsafeBytes { policy.allows($0) }
    }

    @Test(arguments: [
        ("https://shop.example", "https://shop.example", true),
        ("https://shop.example", "http://shop.example", false),
        ("https://shop.example", "https://shop.example:8443", false),
        ("https://shop.example", "https://a.shop.example", false),
        ("https://shop.example", "https://shop.example.evil", false),
        ("https://shop.example", "null", false),
        ("HTTPS://Shop.Example:443", "https://shop.example", true),
        ("http://localhost:80", "http://localhost", true),
        ("https://localhost:80", "https://localhost:80", true),
        ("http://[::1]:3000", "http://[::1]:3000", true),
        ("capacitor://localhost", "capacitor://localhost", true),
        ("null", "null", true),
        ("*", "https://anybody", true),
        ("https://*.shop.example", "https://a.shop.example", true),
        ("https://*.shop.example", "https://a.b.shop.example", true),
        ("https://*.shop.example", "https://shop.example", false),
        ("https://*.shop.example", "https://.shop.example", false),
        ("https://*.shop.example", "https://evilshop.example", false),
        ("https://*.shop.example", "https://evil/.shop.example", false),
        ("https://*.shop.example", "https://evil?.shop.example", false),
        ("https://*.shop.example", "https://a@b.shop.example", false),
        ("https://*.shop.example", "https://a..shop.example", false),
        ("https://*.shop.example", "https://a.shop.example:8443", false),
        ("https://*.shop.example:8443", "https://a.shop.example:8443", true),
        ("https://*.shop.example", "http://a.shop.example", false),
    ])
    func anOriginIsComparedWhole(allowed: String, origin: String, isAllowed: Bool) throws {
        #expect(try allows(allowed, origin) == isAllowed)
    }

    @Test(arguments: [
        "shop.example", "*.shop.example", "", "https://", "https://shop.example/", "https://shop.example/app",
        "https://a@shop.example", "https://shop.example:x", "https://shop.example:0", "https://shop.example:70000",
        "https://*", "https://a.*.example", "https://a*.example", "https://müller.example", "https://shop..example",
        "https://*.[::1]", "1https://a", " https://a", "https://a b", "NULL",
    ])
    func whatIsNoOriginIsNamed(origin: String) {
        let error = #expect(throws: GatewayError.self) { try CORSPolicy(origins: ["https://right.example", origin]) }
        #expect(error?.code == .invalidSetting)
        #expect(error?.message.contains("'\(origin)'") == true)
    }

    @Test func `an invalid policy is rejected with the reason`() {
        func validationError(_ make: () throws -> CORSPolicy) -> String? {
            #expect(throws: GatewayError.self) { try make() }?.message
        }
        let origins = ["https://a.example"]
        #expect(validationError { try CORSPolicy(origins: []) }?.contains("at least one") == true)
        for (message, make) in [
            ("origins: '*'", { try CORSPolicy(origins: ["*"], allowsCredentials: true) }),
            ("origins: 'null'", { try CORSPolicy(origins: ["null"], allowsCredentials: true) }),
            ("methods: '*'", { try CORSPolicy(origins: origins, methods: ["*"], allowsCredentials: true) }),
            ("headers: '*'", { try CORSPolicy(origins: origins, headers: ["*"], allowsCredentials: true) }),
            (
                "exposedHeaders: '*'",
                { try CORSPolicy(origins: origins, exposedHeaders: ["*"], allowsCredentials: true) }
            ),
            ("'patch' is not PATCH", { try CORSPolicy(origins: origins, methods: ["patch"]) }),
            ("'A B' is not a method", { try CORSPolicy(origins: origins, methods: ["A B"]) }),
            ("'X-A\r\nX: 1' is not a header name", { try CORSPolicy(origins: origins, headers: ["X-A\r\nX: 1"]) }),
            ("'' is not a header name", { try CORSPolicy(origins: origins, exposedHeaders: [""]) }),
            ("maxAge: ", { try CORSPolicy(origins: origins, maxAge: .seconds(-1)) }),
        ] as [(String, () throws -> CORSPolicy)] {
            #expect(validationError(make)?.contains(message) == true, "\(message)")
        }
    }
}
