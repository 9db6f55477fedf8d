import ApusApp
import ApusCRDT
import ApusPrimitives
import ApusSites

/// Sends a cart along with its order, so that the home site orders what the customer saw.
enum SiteCarts {
    struct Packed: Codable, Sendable, UserKeyed {
        let userID: String
        let counters: [UInt8]

        var userKey: String { userID }
    }

    static let pack: RPCMethod<Buyer, [UInt8]> = RPCMethod("shop.SiteCarts.Pack", .safe)
    static let merge: RPCMethod<Packed, NoContent> = RPCMethod("shop.SiteCarts.Merge", .idempotent)

    static func serve(_ carts: CartReplica, at site: LocalSite, in app: ComponentContext) {
        app.serve(pack) { try await carts.counters(of: $0.userID).encoded().array }
        app.serve(merge) { packed in
            guard Identifiers.isRecordID(packed.userID),
                let counters = try? CartReplica.Counters(decoding: Bytes(packed.counters))
            else { throw Problem.badRequest("The user or the cart is malformed.") }
            try await carts.merge(counters, of: packed.userID)
            return NoContent()
        }
        app.serve(SiteReplica(carts.store, id: app.part.replicaID, at: site, logger: app.logger))
    }
}
