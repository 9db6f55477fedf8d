import ApusBolt
import ApusPrimitives
import ApusStorage
import Foundation

/// The directory `member` of etcd, with the database in `snap/db` and the write-ahead log in `wal`.
///
/// etcd acknowledges a write once it is in the log, and commits the database later. So after a crash, the database is behind.
struct EtcdMemberDirectory {
    /// The fields of a protobuf message that has only varints and byte strings.
    private struct Fields {
        var numbers: [UInt64: UInt64] = [:]
        var contents: [UInt64: UnsafeRawBufferPointer] = [:]

        init(_ bytes: UnsafeRawBufferPointer?) throws {
            var scanner = ProtobufScanner(bytes ?? UnsafeRawBufferPointer(start: nil, count: 0))
            while let field = try scanner.next() {
                if field.wireType == 0 {
                    numbers[UInt64(field.number)] = field.bits
                } else {
                    contents[UInt64(field.number)] = try field.content()
                }
            }
        }
    }

    private struct Write {
        let index: UInt64
        /// The lease that it grants or revokes, if any.
        var lease: UInt64?
        var isGrant: Bool = false
    }

    /// The types of a `walpb.Record`.
    private static let entryRecord: UInt64 = 2
    private static let snapshotRecord: UInt64 = 5
    /// The field of an `InternalRaftRequest` that only requests of the v3 API have.
    private static let headerField: UInt64 = 100
    private static let grantField: UInt64 = 8
    private static let revokeField: UInt64 = 9
    /// Its fields for a range, a compaction, a lease checkpoint, a login and the cluster's attributes, whose loss loses no data.
    private static let harmlessFields: [UInt64] = [3, 7, 11, 1012, 1300, 1301, 1302]
    private static let advice: String =
        "save a snapshot of the running etcd with `etcdctl snapshot save FILE`, and restore that file"

    private let path: String
    private var databasePath: String { "\(path)/snap/db" }

    /// Returns nil unless `file` is the database in such a directory.
    init?(ofDatabase file: String) {
        let resolved: String = URL(filePath: file).absoluteURL.resolvingSymlinksInPath().path
        let directory: String = String(resolved.dropLast("/snap/db".count))
        guard resolved.hasSuffix("/snap/db"),
            directory.hasSuffix("/member") || DiskFolder(path: directory).has("wal")
        else { return nil }
        path = directory
    }

    /// Throws `SnapshotError` unless `database` certainly has every write that this member has acknowledged.
    func checkIsComplete(_ database: Data) throws {
        guard try DiskFile(databasePath, .read).lock(shared: true) else {
            throw SnapshotError("etcd is running on \(databasePath); stop it first, or \(Self.advice)")
        }
        let (applied, leases) = try DatabaseDecoder.progress(of: BoltReader(database))
        guard let problem = try problem(after: applied, leases: leases) else { return }
        throw SnapshotError(
            "\(problem). Start etcd again on this data, \(Self.advice). If etcd cannot start, and you accept the loss of "
                + "its last writes, restore a copy of the database file from another directory")
    }

    /// Returns why the database may be incomplete, given the index of the last log entry that it contains.
    private func problem(after applied: UInt64, leases: Set<UInt64>) throws -> String? {
        let log = DiskFolder(path: "\(path)/wal")
        let names: [String] = DiskFolder(path: path).has("wal") ? try log.names().filter { $0.hasSuffix(".wal") } : []
        guard !names.isEmpty else {
            return "there is no write-ahead log in \(log.path) to show that \(databasePath) is complete"
        }
        var writes: [Write] = []
        for name in names.sorted() {
            let bytes = try Data(contentsOf: URL(filePath: log.file(name)), options: .mappedIfSafe)
            do {
                try bytes.withUnsafeBytes { try Self.collectWrites(in: $0, after: applied, into: &writes) }
            } catch {
                return "\(log.file(name)) is damaged, so \(databasePath) may lack writes"
            }
        }
        // The database shows by itself whether it has the last grant or revocation of a lease.
        var seen: Set<UInt64> = []
        let missing: [Write] = writes.reversed().filter { write in
            guard let lease = write.lease else { return true }
            return seen.insert(lease).inserted && leases.contains(lease) != write.isGrant
        }
        guard !missing.isEmpty else { return nil }
        return "\(databasePath) lacks \(missing.count) \(missing.count == 1 ? "write" : "writes") of \(log.path), "
            + "as it does after etcd was killed"
    }

    /// Adds the writes in one file of the log. Entries that are not known to be committed count too, because
    /// another member may have acknowledged them.
    private static func collectWrites(
        in file: UnsafeRawBufferPointer, after applied: UInt64, into writes: inout [Write]
    ) throws {
        var position: Int = 0
        while position + 8 <= file.count {
            // The low 56 bits are the length of the record, and the next three that of its padding.
            let frame = UInt64(littleEndian: file.loadUnaligned(fromByteOffset: position, as: UInt64.self))
            // The rest of the file is preallocated.
            if frame == 0 { return }
            let start: Int = position + 8
            let end: Int = start + Int(frame & (1 << 56 - 1))
            guard end <= file.count else { throw SnapshotError("a record is truncated") }
            position = end + Int(frame >> 56 & 7)

            let record = try Fields(UnsafeRawBufferPointer(rebasing: file[start..<end]))
            if record.numbers[1] == snapshotRecord {
                // The member was killed while it installed a snapshot from its leader.
                let index: UInt64 = try Fields(record.contents[3]).numbers[1] ?? 0
                if index > max(applied, writes.last?.index ?? 0) { writes.append(Write(index: index)) }
            } else if record.numbers[1] == entryRecord {
                let entry = try Fields(record.contents[3])
                let index: UInt64 = entry.numbers[3] ?? 0
                // A new leader may replace the end of the log.
                while let last = writes.last, last.index >= index { writes.removeLast() }
                if index > applied, let write = try write(in: entry, at: index) { writes.append(write) }
            }
        }
    }

    /// Returns nil for an entry that changes nothing that is restored.
    ///
    /// etcd 3.4 advances the database's index only for changes of keys, so other entries may follow it after a clean shutdown.
    private static func write(in entry: Fields, at index: UInt64) throws -> Write? {
        let isMembershipChange: Bool = entry.numbers[1, default: 0] != 0
        guard !isMembershipChange else { return nil }
        let request: [UInt64: UnsafeRawBufferPointer] = try Fields(entry.contents[4]).contents
        guard request[headerField] != nil, harmlessFields.allSatisfy({ request[$0] == nil }) else { return nil }
        if let grant = request[grantField] {
            return Write(index: index, lease: try Fields(grant).numbers[2], isGrant: true)
        }
        return Write(index: index, lease: try Fields(request[revokeField]).numbers[1])
    }
}
