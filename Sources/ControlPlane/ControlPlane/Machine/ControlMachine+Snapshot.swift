import ApusKV
import ApusNode
import ApusPrimitives

// A snapshot has a version number, one blob with the auth, member and alarm state, and the key-value store in
// length-prefixed chunks. A length of zero marks the end.
extension ControlMachine {
    private static let snapshotVersion: UInt64 = 1

    func write(to snapshot: inout SnapshotOutput) throws {
        try snapshot.write(Self.snapshotVersion)
        var metadata = ByteWriter()
        auth.encode(to: &metadata)
        cluster.encode(to: &metadata)
        alarms.encode(to: &metadata)
        try snapshot.write(Bytes(metadata.bytes))
        for chunk in store.snapshotChunks() {
            try snapshot.write(UInt64(chunk.count))
            try snapshot.write(raw: chunk)
        }
        try snapshot.write(0)
    }

    mutating func restore(from snapshot: inout SnapshotInput) throws {
        let version = try snapshot.readNumber()
        guard version == Self.snapshotVersion else {
            throw NodeError(.corrupt, "unknown snapshot version \(version)")
        }
        var metadata = ByteReader(try snapshot.readBytes().array)
        auth = try AuthState(from: &metadata, tokens: auth.tokens)
        cluster = try ClusterMembership(from: &metadata)
        alarms = try AlarmTable(from: &metadata)
        guard metadata.remaining == 0 else { throw NodeError(.corrupt, "trailing bytes in snapshot") }
        var decoder = SnapshotDecoder()
        while true {
            let count = try snapshot.readNumber()
            if count == 0 { break }
            guard count <= UInt64(Int32.max) else { throw NodeError(.corrupt, "a chunk of \(count) bytes") }
            try decoder.append(try snapshot.read(raw: Int(count)))
        }
        store = try decoder.finish(at: .zero)
    }
}
