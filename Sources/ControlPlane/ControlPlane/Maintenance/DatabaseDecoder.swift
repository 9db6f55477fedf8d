import ApusBolt
import ApusEtcdAPI
import ApusKV
import ApusPrimitives
import Foundation
import SwiftProtobuf

/// Builds a `ControlMachine` from an etcd database file. It skips the member list, which a restore replaces.
struct DatabaseDecoder {
    private var history: [KeyVersion] = []
    private var leases: [(id: LeaseID, ttlSeconds: Int64)] = []
    private var finished: Int64 = -1
    private var scheduled: Int64 = -1
    private var auth = AuthState()
    private var alarms = AlarmTable()

    private static let minimumLeaseTTLSeconds: Int64 = 2

    /// Decodes `database`. Throws `SnapshotError`, `BoltError` or another error if its content is invalid.
    static func machine(from database: BoltReader, cluster: ClusterMembership) throws -> ControlMachine {
        var decoder = DatabaseDecoder()
        try database.forEachBucket { name, root in
            try database.forEach(in: root) { key, value in try decoder.take(name, key, value) }
        }
        return try decoder.finish(cluster)
    }

    /// Returns the index of the last entry of etcd's log that `database` has recorded, and the IDs of its leases.
    static func progress(of database: BoltReader) throws -> (index: UInt64, leases: Set<UInt64>) {
        var index: UInt64 = 0
        var leases: Set<UInt64> = []
        try database.forEachBucket { name, root in
            guard name == "meta" || name == "lease" else { return }
            try database.forEach(in: root) { key, value in
                if name == "lease" {
                    leases.insert(try number(key))
                } else if key.elementsEqual("consistent_index".utf8) {
                    index = try number(value)
                }
            }
        }
        return (index, leases)
    }

    private mutating func take(_ bucket: String, _ key: Data, _ value: Data) throws {
        switch bucket {
        // Skip the empty placeholder record that etcd's `snapshot restore --bump-revision` writes.
        case "key" where value.isEmpty: break
        case "key": history.append(try Self.version(key, value))
        case "lease": leases.append(try Self.lease(value))
        case "meta":
            switch String(decoding: key, as: UTF8.self) {
            case "finishedCompactRev": finished = try Self.revision(value).main
            case "scheduledCompactRev": scheduled = try Self.revision(value).main
            default: break
            }
        case "auth", "authUsers", "authRoles": try takeAuth(bucket, key, value)
        case "alarm":
            let alarm = try EtcdAlarmMember(serializedBytes: key)
            if let kind = AlarmKind(alarm.alarm) {
                _ = alarms.apply(.activate(.init(kind: kind, member: alarm.memberID)))
            }
        default: break
        }
    }

    private mutating func takeAuth(_ bucket: String, _ key: Data, _ value: Data) throws {
        switch (bucket, String(decoding: key, as: UTF8.self)) {
        case ("auth", "authEnabled"): auth.isEnabled = value.first == 1
        case ("auth", "authRevision"): auth.revision = max(1, try Self.number(value))
        case ("authUsers", let name):
            let user = try EtcdUser(serializedBytes: value)
            auth.users[name] = AuthUser(
                name: name, passwordHash: Bytes(user.password), hasNoPassword: user.options.noPassword,
                roles: user.roles)
        case ("authRoles", let name):
            let role = try EtcdRole(serializedBytes: value)
            auth.roles[name] = AuthRole(name: name, permissions: role.keyPermission.map(AuthPermission.init))
        default: break
        }
    }

    private consuming func finish(_ cluster: ClusterMembership) throws -> ControlMachine {
        var machine = ControlMachine(cluster: cluster, minimumLeaseTTLSeconds: Self.minimumLeaseTTLSeconds)
        let compacted = finished
        machine.store = try KVStore(
            // Drop the deletion records (tombstones) that are older than etcd's last finished compaction.
            history: history.filter { !$0.isDeletion || $0.kv.modRevision.rawValue >= compacted }, leases: leases,
            compacted: Revision(finished), minimumLeaseTTLSeconds: Self.minimumLeaseTTLSeconds)
        // Finish a compaction that etcd had scheduled but not completed. etcd may already have removed the newest
        // records, if they were tombstones. The store's revision can then be below `scheduled`, and
        // `compact(advancingTo:)` raises it to `scheduled` first.
        if scheduled > finished { try machine.store.compact(advancingTo: Revision(scheduled)) }
        machine.auth = auth
        machine.alarms = alarms
        return machine
    }

    private static func version(_ key: Data, _ value: Data) throws -> KeyVersion {
        let (main, sub) = try revision(key)
        let isDeletion = key.count == 18 && key.last == UInt8(ascii: "t")
        guard key.count == 17 || isDeletion else { throw SnapshotError("a revision of \(key.count) bytes") }
        var kv = KeyValue(try EtcdKeyValue(serializedBytes: value))
        kv.modRevision = Revision(main)
        if isDeletion { kv.version = 0 }
        return KeyVersion(kv: kv, place: sub)
    }

    static func revision(_ bytes: Data) throws -> (main: Int64, sub: Int64) {
        guard bytes.count >= 17, bytes[bytes.startIndex + 8] == UInt8(ascii: "_") else {
            throw SnapshotError("a revision of \(bytes.count) bytes")
        }
        return (
            Int64(bitPattern: try number(bytes.prefix(8))), Int64(bitPattern: try number(bytes.dropFirst(9).prefix(8)))
        )
    }

    private static func lease(_ value: Data) throws -> (id: LeaseID, ttlSeconds: Int64) {
        var (id, ttl): (Int64, Int64) = (0, 0)
        try value.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            var scanner = ProtobufScanner(bytes)
            while let field = try scanner.next() {
                guard field.wireType == 0 else { throw SnapshotError("a lease with a field of type \(field.wireType)") }
                if field.number == 1 { id = try field.integer() }
                if field.number == 2 { ttl = try field.integer() }
            }
        }
        return (LeaseID(id), ttl)
    }

    private static func number(_ bytes: Data) throws -> UInt64 {
        guard bytes.count == 8 else { throw SnapshotError("a number of \(bytes.count) bytes") }
        return bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}
