import ApusApp
import ApusPrimitives
import Foundation

struct Shipment: Codable {
    enum Status: String, Codable { case packed, shipped, delivered }

    struct Address: Codable {
        let name: String
        let street: String
        let city: String
        let latitude: Double
        let longitude: Double
    }

    struct Parcel: Codable {
        let title: String
        let cents: Int
        let kilograms: Double
        let isFragile: Bool
    }

    let id: Int
    let status: Status
    let createdAt: Date
    let recipient: Address
    let parcels: [Parcel]
    let tags: [String]
    let note: String?
}

struct ShipmentBatch: Codable {
    let name: String
    let shipments: [Shipment]
}

/// Sums of every kind of value in a batch, by which a client can tell that all were decoded correctly.
struct BatchTotals: Codable {
    var integers: Int = 0
    var fractions: Double = 0
    var unixMilliseconds: Int = 0
    var textBytes: Int = 0
    var fragileParcels: Int = 0

    mutating func add(_ shipment: Shipment) {
        let recipient: Shipment.Address = shipment.recipient
        integers += shipment.id
        fractions += recipient.latitude + recipient.longitude
        unixMilliseconds += Int((shipment.createdAt.timeIntervalSince1970 * 1_000).rounded())
        textBytes += recipient.name.utf8.count + recipient.street.utf8.count + recipient.city.utf8.count
        textBytes += shipment.status.rawValue.utf8.count
        textBytes += shipment.note?.utf8.count ?? 0
        for tag in shipment.tags { textBytes += tag.utf8.count }
        for parcel in shipment.parcels {
            integers += parcel.cents
            fractions += parcel.kilograms
            textBytes += parcel.title.utf8.count
            if parcel.isFragile { fragileParcels += 1 }
        }
    }
}

/// Reads and writes large JSON documents. It keeps them in memory, so that no database takes part.
struct Shipments: Component {
    static let total: RPCMethod<ShipmentBatch, BatchTotals> = .init("Shipments.Total", rest: "POST /totals")
    static let store: RPCMethod<ShipmentBatch, NoContent> = .init("Shipments.Store", rest: "POST /batches")
    static let batch: RPCMethod<String, ShipmentBatch> = .init("Shipments.Batch", .safe, rest: "GET /batches/{name}")

    static func build(_ app: ComponentContext) {
        let batches: Locked<[String: ShipmentBatch]> = Locked([:])
        app.expose(total, to: .users) { batch in
            batch.shipments.reduce(into: BatchTotals()) { $0.add($1) }
        }
        app.expose(store, to: .users) { batch in
            batches.withLock { $0[batch.name] = batch }
            return NoContent()
        }
        app.expose(batch, to: .users) { name in
            guard let batch = batches.withLock({ $0[name] }) else { throw Problem.notFound("There is no such batch.") }
            return batch
        }
    }
}
