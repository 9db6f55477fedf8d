package import ApusPrimitives

/// The status that a node or a device reports. A sync sends only the fields that changed on this connection.
package struct NodeHealth: Equatable, Sendable {
    package enum Field: Int, CaseIterable {
        case generation, stable, trial, declinesModels, rejectedVersion, rejectionReason
        case queued, dropped, diskIsFull, devices
        /// The canary version during which `outcomes` and `errors` were counted.
        case tallyTrial, outcomes, errors
        case revocationVersion
        /// The `RevocationList.digest` that a node enforces; 0 from a device.
        case revocationDigest
    }

    private static let fieldCount = Field.allCases.count

    private var values = [Int](repeating: 0, count: fieldCount)

    package init() {}

    package subscript(field: Field) -> Int {
        get { values[field.rawValue] }
        set { values[field.rawValue] = newValue }
    }

    package var rejection: ModelRejection? {
        get {
            ModelRejection.Reason(rawValue: self[.rejectionReason]).map {
                ModelRejection(version: self[.rejectedVersion], reason: $0)
            }
        }
        set {
            (self[.rejectedVersion], self[.rejectionReason]) = (newValue?.version ?? 0, newValue?.reason.rawValue ?? 0)
        }
    }

    package func write(since old: NodeHealth, to writer: inout ByteWriter) {
        let changed = values.indices.filter { values[$0] != old.values[$0] }
        writer.write(count: changed.reduce(0) { $0 | 1 << $1 })
        for index in changed { writer.write(count: values[index]) }
    }

    /// Applies the changed fields, and skips those that a later release has added.
    package mutating func update(from reader: inout ByteReader) throws {
        var changed = try reader.readCount()
        while changed != 0 {
            let (index, value) = (changed.trailingZeroBitCount, try reader.readCount())
            if index < Self.fieldCount { values[index] = value }
            changed &= changed - 1
        }
    }
}
