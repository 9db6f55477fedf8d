import NIOCore

/// A node's description of a statement that it has parsed. Every node gives the same ID.
struct PreparedStatement: Hashable, Sendable {
    let id: ByteBuffer
    let keyspace: String
    let markers: [CQLColumn]
    /// The indices of the markers that form the partition key, in its order; empty unless the whole key is bound.
    let partitionKey: [Int]
}

struct BoundStatement: Sendable {
    let statement: CQLStatement
    /// Nil for a statement without values, which is sent as text.
    let prepared: PreparedStatement?
    /// The count of the values, followed by each with its length.
    private(set) var values = ByteBuffer()
    private(set) var token: Int64?

    /// - Throws: `.invalid`, which names the marker.
    init(_ statement: CQLStatement, prepared: PreparedStatement?) throws(CassandraError) {
        (self.statement, self.prepared) = (statement, prepared)
        let markers = prepared?.markers ?? []
        guard markers.count == statement.values.count else {
            throw CassandraError(
                .invalid, "the statement has \(markers.count) markers and \(statement.values.count) values")
        }
        values.writeInteger(UInt16(clamping: markers.count))
        var starts: [Int] = []
        for (value, marker) in zip(statement.values, markers) {
            starts.append(values.writerIndex)
            do {
                if case .unset = value {
                    values.writeInteger(Int32(-2))
                } else {
                    try value.write(as: marker.type, to: &values)
                }
            } catch {
                throw CassandraError(.invalid, "value \(starts.count), for \(marker.name): \(error.message)")
            }
        }
        guard let key = prepared?.partitionKey, !key.isEmpty else { return }
        let parts = key.compactMap { index in
            values.getInteger(at: starts[index], as: Int32.self).flatMap {
                values.getBytes(at: starts[index] + 4, length: Int($0))
            }
        }
        if parts.count == key.count { token = Murmur3.token(ofPartitionKey: parts) }
    }

    /// Writes the ID of a prepared statement, or else its text.
    func writeName(to buffer: inout ByteBuffer) {
        if let prepared {
            buffer.writeShort(prepared.id.readableBytesView)
        } else {
            buffer.writeLong(statement.text.utf8)
        }
    }
}
