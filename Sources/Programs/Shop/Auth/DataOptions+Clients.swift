import ApusApp

extension DataOptions: OAuthClientSource {
    static let programName: String = "shop"
    static let applicationTitle: String = "the shop"
    static let scopeExamples: String = "profile, cart, orders, merchant, or a scope of your own services"
    static let clientExamples: [String] = [
        #""Gift planner" --redirect-uri https://gifts.example/callback --scope cart"#,
        #""Phone app" --public --redirect-uri com.example.app:/callback --scope "cart orders""#,
        #""Nightly report" --client-credentials --scope reports"#,
    ]

    func withClientDatabase(_ body: (StoredDatabase) async throws -> Void) async throws {
        try await body(StoredDatabase(ShopPart.auth.schema, of: .shop, at: settings().location))
    }
}
