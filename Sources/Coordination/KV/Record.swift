import ApusPrimitives

/// One change of one key. A class, so that copying a node of an index copies only pointers.
final class Record: Sendable {
    /// For a deletion only the key and the mod revision are set.
    let kv: KeyValue
    /// The index of the change within its revision.
    let sub: Int64

    init(kv: KeyValue, sub: Int64) {
        self.kv = kv
        self.sub = sub
    }

    convenience init(deletionOf key: Bytes, at point: Point) {
        let kv = KeyValue(
            key: key, value: .empty, createRevision: .zero, modRevision: Revision(point.main), version: 0)
        self.init(kv: kv, sub: point.sub)
    }

    /// The size that is counted for a version in addition to its key and value.
    static let overheadBytes: Int64 = 96

    /// The size that this change adds to `KVStore.storedBytes`.
    var bytes: Int64 { Int64(kv.key.count + kv.value.count) + Self.overheadBytes }
    var isDeletion: Bool { kv.version == 0 }
    var point: Point { Point(main: kv.modRevision.rawValue, sub: sub) }
    var versionKey: VersionKey { VersionKey(key: kv.key, point: point) }
}

/// The position of a change in the history: its revision, and its index within that revision.
struct Point: Comparable, Sendable {
    let main: Int64
    let sub: Int64

    static func start(of main: Int64) -> Point { Point(main: main, sub: 0) }
    static func end(of main: Int64) -> Point { Point(main: main, sub: .max) }

    static func < (left: Self, right: Self) -> Bool {
        left.main != right.main ? left.main < right.main : left.sub < right.sub
    }
}

struct VersionKey: Comparable, Sendable {
    let key: Bytes
    let point: Point

    static func < (left: Self, right: Self) -> Bool {
        let order = left.key.compared(to: right.key)
        return order == 0 ? left.point < right.point : order < 0
    }
}
