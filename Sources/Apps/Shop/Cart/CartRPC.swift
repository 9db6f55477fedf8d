import ApusApp
import ApusRPC

/// What the order service calls of the cart service.
enum CartRPC {
    struct OfUser<Request: Codable & Sendable>: Codable, Sendable {
        let userID: String
        let request: Request
    }

    /// By the user's ID.
    static let get = RPCMethod<String, CartAPI.CartResponse>("shop.Carts.Get", .safe)
    static let checkOut = RPCMethod<OfUser<CartAPI.CheckoutRequest>, CartAPI.CheckoutResponse>(
        "shop.Carts.CheckOut", .idempotent)
    static let restore = RPCMethod<OfUser<CartAPI.RestoreRequest>, CartAPI.RestoreResponse>(
        "shop.Carts.Restore", .idempotent)

    static func serving(_ carts: CartService) -> RPCService {
        RPCService("shop.Carts") { service in
            service.on(get) { try await carts.cartToOrder(of: try checked($0)) }
            service.on(checkOut) { try await carts.checkout($0.request, userID: try checked($0.userID)) }
            service.on(restore) { try await carts.restore($0.request, userID: try checked($0.userID)) }
        }
    }

    private static func checked(_ userID: String) throws -> String {
        guard Identifiers.isRecordID(userID) else { throw FieldErrors.fail("userID", "must be an identifier") }
        return userID
    }
}
