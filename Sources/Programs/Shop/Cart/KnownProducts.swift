import ApusPrimitives

/// The last known products, for when the inventory is unavailable.
final class KnownProducts: Sendable {
    /// The capacity. When it is reached, the older half of the products is evicted.
    static let maxKnown = 1_000

    struct Found: Sendable, Equatable {
        let products: [Product]
        /// The time when the oldest of the products was received, in milliseconds since 1970.
        let asOf: Int64
    }

    private struct Entry {
        let product: Product
        let receivedAt: Int64
    }

    private let entries = Locked<[String: Entry]>([:])

    func remember(_ products: [Product], at now: Int64) {
        entries.withLock { entries in
            for product in products {
                if entries.count >= Self.maxKnown, entries[product.id] == nil {
                    let oldest = entries.values.sorted { $0.receivedAt < $1.receivedAt }.prefix(Self.maxKnown / 2)
                    for entry in oldest { entries[entry.product.id] = nil }
                }
                entries[product.id] = Entry(product: product, receivedAt: now)
            }
        }
    }

    /// Returns the products, or nil unless all of them are known.
    func find(_ ids: [String]) -> Found? {
        let found = entries.withLock { entries in ids.compactMap { entries[$0] } }
        guard found.count == ids.count, let oldest = found.map(\.receivedAt).min() else { return nil }
        return Found(products: found.map(\.product), asOf: oldest)
    }
}
