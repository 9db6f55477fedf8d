import ArgumentParser

extension RunSettings {
    /// The error message for the first setting that cannot be used with partitioned data, or nil.
    var partitionConflict: String? {
        if !parts.isDisjoint(with: ShopPart.partitioned), !parts.isSuperset(of: ShopPart.partitioned) {
            let names: String = ShopPart.partitioned.map(\.rawValue).joined(separator: ",")
            return "--only: a process of a partitioned shop runs all or none of \(names)"
        }
        if let part = ShopPart.partitioned.first(where: { names(of: $0).count > 1 }) {
            return "--instances: a partitioned shop has one instance of \(part.rawValue) for each partition; "
                + "add partitions with `shop reshard`"
        }
        if orderShards ?? 1 > 1 {
            return
                "--order-shards: a partitioned shop has no order shards; leave it out, and existing shards are merged"
        }
        return nil
    }

    /// Reads `--partitioned`. Call it after the settings that `partitionConflict` checks have been read.
    mutating func readPartitioned(_ flag: Bool, _ environment: [String: String]) throws {
        isPartitioned = try Self.isOn(
            flag, "--partitioned", environment, "SHOP_PARTITIONED", meaning: "partition the data")
        if isPartitioned, let partitionConflict { throw ValidationError(partitionConflict) }
    }
}
