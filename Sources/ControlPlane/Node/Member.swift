import ApusPrimitives
public import ApusRaft

/// A node of a cluster, with the address at which other nodes reach it.
public struct Member: Hashable, Sendable, CustomStringConvertible {
    public let id: NodeID
    /// The address in the transport's format: `host:port` for TCP.
    public let address: String

    public init(_ id: NodeID, at address: String = "") {
        self.id = id
        self.address = address
    }

    public var description: String { address.isEmpty ? "\(id)" : "\(id) at \(address)" }
}

/// The members' addresses and the removed members' IDs. It is stored in membership log entries and in snapshots.
struct MemberTable: Hashable, Sendable {
    static let maximumRemoved = 10_000

    private(set) var members: [NodeID: String] = [:]
    /// The removed members, oldest first. Only snapshots store this list; in a membership log entry it is empty.
    private(set) var removed: [NodeID] = []

    init(_ members: some Sequence<Member> = []) {
        for member in members { self.members[member.id] = member.address }
    }

    subscript(id: NodeID) -> Member? {
        members[id].map { Member(id, at: $0) }
    }

    var sorted: [Member] {
        members.sorted { $0.key < $1.key }.map { Member($0.key, at: $0.value) }
    }

    /// Adds the addresses in `other`, overwriting any known address of the same member. Returns whether any changed.
    @discardableResult
    mutating func learn(_ other: MemberTable) -> Bool {
        let before = members
        members.merge(other.members) { _, new in new }
        return members != before
    }

    /// Records that these members were removed, so that their IDs are not reused. Keeps the last `maximumRemoved` IDs.
    mutating func remove(_ ids: [NodeID]) {
        removed += ids
        removed.removeFirst(max(0, removed.count - Self.maximumRemoved))
    }

    mutating func keep(_ ids: [NodeID]) {
        members = members.filter { ids.contains($0.key) }
    }

    func encoded() -> Bytes {
        var writer = ByteWriter()
        writer.write(Self.version)
        writer.writeVariable(UInt64(members.count))
        for member in sorted {
            writer.writeVariable(member.id.rawValue)
            writer.write(member.address)
        }
        for id in removed { writer.writeVariable(id.rawValue) }
        return Bytes(writer.bytes)
    }

    /// Decodes the output of `encoded()`. Returns nil for any other bytes, including empty ones.
    init?(decoding context: Bytes) {
        var reader = ByteReader(context.array)
        var members: [NodeID: String] = [:]
        var removed: [NodeID] = []
        do {
            guard try reader.read(UInt8.self) == Self.version else { return nil }
            let count = try reader.readVariable(UInt64.self)
            guard count <= UInt64(reader.remaining) else { return nil }
            for _ in 0..<count { members[NodeID(try reader.readVariable(UInt64.self))] = try reader.readString() }
            while reader.remaining > 0 { removed.append(NodeID(try reader.readVariable(UInt64.self))) }
        } catch {
            return nil
        }
        self.members = members
        self.removed = removed
    }

    private static let version: UInt8 = 1
}
