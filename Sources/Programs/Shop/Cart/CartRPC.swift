import ApusApp

enum CartRPC {
    struct OfUser<Request: Codable & Sendable>: Codable, Sendable {
        let userID: String
        let request: Request
    }

    /// Takes a user's ID.
    static let get = RPCMethod<String, CartAPI.CartResponse>("shop.Carts.Get", .safe)
    static let checkOut = RPCMethod<OfUser<CartAPI.CheckoutRequest>, CartAPI.CheckoutResponse>(
        "shop.Carts.CheckOut", .idempotent)
    static let restore = RPCMethod<OfUser<CartAPI.RestoreRequest>, CartAPI.RestoreResponse>(
        "shop.Carts.Restore", .idempotent)
    static let records: RPCMethod<WorkingRecords.Bounds, WorkingRecords.Page> = RPCMethod("shop.Carts.Records", .safe)
    static let removeRecords: RPCMethod<[WorkingRecords.Record], Int> = RPCMethod(
        "shop.Carts.RemoveRecords", .idempotent)
    /// Takes the ID of a deleted user, at that user's partition.
    static let forget: RPCMethod<String, NoContent> = RPCMethod("shop.Carts.Forget", .idempotent)
}
