import ApusApp
import ApusCRDT
import ApusPrimitives
import ApusSites

/// Sends a cart along with its order, so that the home site orders what the customer saw.
enum SiteCarts {
    /// Takes the user's ID.
    static let pack = RPCMethod<String, [UInt8]>("shop.SiteCarts.Pack", .safe)
    static let merge = RPCMethod<CartRPC.OfUser<[UInt8]>, NoContent>("shop.SiteCarts.Merge", .idempotent)

    static func serve(_ carts: CartReplica, at site: LocalSite, in app: ComponentContext) {
        let rpc = RPCService("shop.SiteCarts") { service in
            service.on(pack) { try await carts.counters(of: $0).encoded().array }
            service.on(merge) { packed in
                guard Identifiers.isRecordID(packed.userID),
                    let counters = try? CartReplica.Counters(decoding: Bytes(packed.request))
                else { throw Problem.badRequest("The user or the cart is malformed.") }
                try await carts.merge(counters, of: packed.userID)
                return NoContent()
            }
        }
        app.serve(rpc)
        app.serve(SiteReplica(carts.store, id: app.part.replicaID, at: site, logger: app.logger))
    }
}
