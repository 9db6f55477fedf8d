import ApusApp

enum CartRPC {
    /// A cart with its `ETag`.
    typealias TaggedCart = Reply<CartAPI.CartResponse>

    struct Checkout: Codable, Hashable, Sendable, UserKeyed {
        let orderID: String
        let userID: String
        /// The version of the cart from which the order was made.
        let version: Int64

        var userKey: String { userID }
    }

    static let show: RPCMethod<NoContent, TaggedCart> = RPCMethod(
        "shop.Carts.Show", .safe, rest: "GET /cart", responseHeaders: ["ETag", "Cache-Control"])
    /// The handler checks the key itself, because a repetition returns the current cart and not the first response.
    static let add: RPCMethod<CartAPI.AddRequest, TaggedCart> = RPCMethod(
        "shop.Carts.Add", rest: "POST /cart", headers: [IdempotencyKey.headerName: "idempotency_key"],
        responseHeaders: ["ETag"])
    static let set: RPCMethod<CartAPI.SetRequest, TaggedCart> = RPCMethod(
        "shop.Carts.Set", .idempotent, rest: "PUT /cart/{product_id}", responseHeaders: ["ETag"])
    static let remove: RPCMethod<String, Reply<NoContent>> = RPCMethod(
        "shop.Carts.Remove", .idempotent, rest: "DELETE /cart/{product_id}", responseHeaders: ["ETag"])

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
