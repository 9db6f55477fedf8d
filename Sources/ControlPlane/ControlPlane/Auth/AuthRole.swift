import ApusKV
import ApusPrimitives

struct AuthRole: Hashable, Sendable {
    /// The role that may do everything, regardless of its permissions.
    static let root = "root"

    let name: String
    /// The role's permissions, sorted by key.
    private(set) var permissions: [AuthPermission] = []
    private(set) var readable = KeyIntervals(EmptyCollection())
    private(set) var writable = KeyIntervals(EmptyCollection())

    init(name: String, permissions: [AuthPermission] = []) {
        self.name = name
        for permission in permissions { grant(permission) }
    }

    mutating func grant(_ permission: AuthPermission) {
        if let index = permissions.firstIndex(where: { $0.isOn(permission.key, permission.rangeEnd) }) {
            permissions[index] = permission
        } else {
            let index = permissions.firstIndex { $0.key > permission.key } ?? permissions.endIndex
            permissions.insert(permission, at: index)
        }
        merge()
    }

    mutating func revoke(key: Bytes, rangeEnd: Bytes) -> Bool {
        let before = permissions.count
        permissions.removeAll { $0.isOn(key, rangeEnd) }
        guard permissions.count < before else { return false }
        merge()
        return true
    }

    private mutating func merge() {
        readable = KeyIntervals(permissions.lazy.filter(\.kind.mayRead).map(\.range))
        writable = KeyIntervals(permissions.lazy.filter(\.kind.mayWrite).map(\.range))
    }
}

struct AuthPermission: Hashable, Sendable {
    /// The type of access, with etcd's raw values. As in etcd, an unknown kind is stored but allows nothing.
    struct Kind: RawRepresentable, Hashable, Sendable, CaseIterable {
        static let read = Kind(rawValue: 0)
        static let write = Kind(rawValue: 1)
        static let readWrite = Kind(rawValue: 2)
        static let allCases = [read, write, readWrite]

        let rawValue: UInt8

        var mayRead: Bool { self == .read || self == .readWrite }
        var mayWrite: Bool { self == .write || self == .readWrite }
    }

    var kind: Kind
    /// The first key of the range; an empty key grants nothing. The key and `rangeEnd` are kept exactly as they were
    /// granted, because clients list and revoke the permission by those bytes.
    var key: Bytes
    var rangeEnd: Bytes

    var range: KeyRange { KeyRange(key: key, rangeEnd: rangeEnd) }

    func isOn(_ key: Bytes, _ rangeEnd: Bytes) -> Bool {
        self.key == key && self.rangeEnd == rangeEnd
    }
}
