extension PartitionCatalog {
    struct Member: Codable, Sendable, Equatable {
        let number: Int
        /// A `DataLocation.secretText`, or nil for the location of the first partition.
        var address: String?

        func location(first: DataLocation) throws -> DataLocation {
            try address.map { try DataLocation($0, from: "partition \(number)") } ?? first
        }
    }
}
