import ApusPrimitives

enum ShopTokens {
    static let audience = "shop"
    static let issuer = "apus-shop"
    /// The OAuth client ID in the tokens from `/auth/login`: the shop itself.
    static let clientID = "shop-app"
    static let revocationPrefix: Bytes = "shop/revoked/"
}
