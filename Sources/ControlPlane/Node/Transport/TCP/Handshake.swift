import ApusPrimitives
import ApusRaft

enum Lane: UInt8 {
    case messages = 1
    /// Snapshot chunks. They are large, and would delay heartbeats if they shared a connection with them.
    case snapshots = 2
    /// Calls to the leader, with their responses. A separate connection keeps them from queuing behind log entries.
    case calls = 3
    /// A joining node's request for the cluster's description. The peer responds after the handshake, then disconnects.
    case inquiry = 4
}

/// The first frame on a connection, sent by the side that opened it.
struct Hello: Equatable {
    static let magic = Bytes("ApusRaft")
    static let version: UInt8 = 1
    /// The maximum size of a handshake frame. A longer frame is rejected before it is buffered.
    static let maximumBytes = 4 << 10

    let cluster: String
    let from: NodeID
    let to: NodeID
    let lane: Lane
    /// The address on which `from` listens.
    let address: String

    func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: Self.magic.array)
        writer.write(Self.version)
        writer.write(lane.rawValue)
        writer.writeVariable(from.rawValue)
        writer.writeVariable(to.rawValue)
        writer.write(cluster)
        writer.write(address)
        return writer.bytes
    }

    /// - Throws: `NodeError` with the code `.wrongPeer` if the bytes are not a valid `Hello` of this version.
    init(decoding bytes: [UInt8]) throws {
        do {
            var reader = ByteReader(bytes)
            guard Bytes(try reader.read(raw: Self.magic.count)) == Self.magic else {
                throw NodeError(.wrongPeer, "it does not speak this protocol")
            }
            let version = try reader.read(UInt8.self)
            guard version == Self.version else {
                throw NodeError(.wrongPeer, "protocol version \(version), this node has \(Self.version)")
            }
            guard let lane = Lane(rawValue: try reader.read(UInt8.self)) else {
                throw NodeError(.wrongPeer, "unknown kind of connection")
            }
            self.lane = lane
            from = NodeID(try reader.readVariable(UInt64.self))
            to = NodeID(try reader.readVariable(UInt64.self))
            cluster = try reader.readString()
            address = try reader.readString()
        } catch let error as ByteReader.Malformed {
            throw NodeError(.wrongPeer, "malformed handshake", cause: error)
        }
    }

    init(cluster: String, from: NodeID, to: NodeID, lane: Lane, address: String) {
        self.cluster = cluster
        self.from = from
        self.to = to
        self.lane = lane
        self.address = address
    }
}

struct Welcome: Equatable {
    let rejection: String?
    let isRemoved: Bool

    private enum Verdict: UInt8 {
        case rejected = 0
        case welcome = 1
        case removed = 2
    }

    private var verdict: Verdict { isRemoved ? .removed : rejection == nil ? .welcome : .rejected }

    func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: Hello.magic.array)
        writer.write(Hello.version)
        writer.write(verdict.rawValue)
        writer.write(rejection ?? "")
        return writer.bytes
    }

    init(rejection: String? = nil, isRemoved: Bool = false) {
        self.rejection = rejection
        self.isRemoved = isRemoved
    }

    init(decoding bytes: [UInt8]) throws {
        do {
            var reader = ByteReader(bytes)
            guard Bytes(try reader.read(raw: Hello.magic.count)) == Hello.magic else {
                throw NodeError(.wrongPeer, "it does not speak this protocol")
            }
            let version = try reader.read(UInt8.self)
            let verdict = Verdict(rawValue: try reader.read(UInt8.self)) ?? .rejected
            let text = try reader.readString()
            guard version == Hello.version || verdict != .welcome else {
                throw NodeError(.wrongPeer, "it responded with protocol version \(version)")
            }
            rejection = verdict == .welcome ? nil : text
            isRemoved = verdict == .removed
        } catch let error as ByteReader.Malformed {
            throw NodeError(.wrongPeer, "malformed response", cause: error)
        }
    }
}
