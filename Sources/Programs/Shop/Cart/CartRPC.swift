import ApusApp

enum CartRPC {
    struct OfUser<Request: Codable & Sendable>: Codable, Sendable {
        let userID: String
        let request: Request
    }

    struct Checkout: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String
        /// The version of the cart from which the order was made.
        let version: Int64

        var userKey: String { userID }
    }

    /// Returns the cart with the current prices, for an order.
    static let get: RPCMethod<Buyer, CartAPI.CartResponse> = RPCMethod("shop.Carts.Get", .safe)
    /// Moves the lines of a cart to an order, and back as its undo. It rejects a cart that has changed with 409.
    static let checkOut: StepMethod<Checkout> = StepMethod("shop.Carts.CheckOut")
    /// The action of `checkOut`, for an order whose saga has not begun.
    static let checkOutEarly: RPCMethod<Checkout, NoContent> = RPCMethod("shop.Carts.CheckOutEarly", .idempotent)
    static let records: RPCMethod<WorkingRecords.Bounds, WorkingRecords.Page> = RPCMethod("shop.Carts.Records", .safe)
    static let removeRecords: RPCMethod<[WorkingRecords.Record], Int> = RPCMethod(
        "shop.Carts.RemoveRecords", .idempotent)
    /// Empties the cart of a deleted user.
    static let forget: RPCMethod<Buyer, NoContent> = RPCMethod("shop.Carts.Forget", .idempotent)
}
