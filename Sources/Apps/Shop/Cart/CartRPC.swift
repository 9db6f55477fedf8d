import ApusApp

/// The RPC methods of the cart service, which the order service calls.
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
    /// The methods of `WorkingRecords`.
    static let records: RPCMethod<WorkingRecords.Bounds, WorkingRecords.Page> = RPCMethod("shop.Carts.Records", .safe)
    static let removeRecords: RPCMethod<[WorkingRecords.Record], Int> = RPCMethod(
        "shop.Carts.RemoveRecords", .idempotent)
    /// Takes the ID of a deleted user, at that user's partition.
    static let forget: RPCMethod<String, NoContent> = RPCMethod("shop.Carts.Forget", .idempotent)

    static func serve(_ carts: CartService, in app: ComponentContext) {
        let partition: Partition? = app.partition
        app.serve(records) { try await carts.store.workingRecords.page($0) }
        app.serve(removeRecords) { try await carts.store.workingRecords.remove($0) }
        app.serve(forget) { user in
            // Unlike the order service, its caller holds no pass.
            let pass: PartitionPass?
            do { pass = try await partition?.enter(user) } catch is WrongPartition { throw Problem.keyIsElsewhere }
            defer { pass?.end() }
            try await carts.forget(checked(user, in: partition))
            return NoContent()
        }
        app.serve(get) { try await carts.cartToOrder(of: try checked($0, in: partition)) }
        app.serve(checkOut) { try await carts.checkOut($0.request, userID: try checked($0.userID, in: partition)) }
        app.serve(restore) { try await carts.restore($0.request, userID: try checked($0.userID, in: partition)) }
    }

    private static func checked(_ userID: String, in partition: Partition?) throws -> String {
        guard Identifiers.isRecordID(userID) else { throw FieldErrors.fail("userID", "must be an identifier") }
        // The order service holds the pass. A nested one would be delayed by a move, and so keep the slot busy.
        guard partition?.serves(userID) ?? true else { throw Problem.keyIsElsewhere }
        return userID
    }
}
