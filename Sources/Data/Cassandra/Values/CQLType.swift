/// The type of a column or a bind marker, as the server describes it.
public enum CQLType: Hashable, Sendable {
    case ascii, bigint, blob, boolean, counter, date, decimal, double, duration, float, inet, int, smallint
    case text, time, timestamp, timeuuid, tinyint, uuid, varint
    indirect case list(CQLType)
    indirect case set(CQLType)
    indirect case map(CQLType, CQLType)
    case tuple([CQLType])
    case userType(name: String, fields: [CQLColumn])
    /// By the name of its Java class. Its values are blobs.
    case custom(String)
}

/// A column of a result, a bind marker, or a field of a user type.
public struct CQLColumn: Hashable, Sendable {
    public let name: String
    public let type: CQLType
}

extension CQLType {
    static let maxDepth = 32

    private static let native: [UInt16: CQLType] = [
        0x01: .ascii, 0x02: .bigint, 0x03: .blob, 0x04: .boolean, 0x05: .counter, 0x06: .decimal, 0x07: .double,
        0x08: .float, 0x09: .int, 0x0B: .timestamp, 0x0C: .uuid, 0x0D: .text, 0x0E: .varint, 0x0F: .timeuuid,
        0x10: .inet, 0x11: .date, 0x12: .time, 0x13: .smallint, 0x14: .tinyint, 0x15: .duration,
    ]

    /// An `[option]` of section 4.2.5.2.
    init(from reader: inout CQLReader, depth: Int = 0) throws(CassandraError) {
        guard depth < Self.maxDepth else { throw .unexpected("a type nests more than \(Self.maxDepth) deep") }
        let depth = depth + 1
        switch try reader.integer(UInt16.self) {
        case 0x00:
            // Version 4 is older than durations, and names them by their class.
            let name = try reader.string()
            self = name == "org.apache.cassandra.db.marshal.DurationType" ? .duration : .custom(name)
        case 0x20: self = .list(try Self(from: &reader, depth: depth))
        case 0x21: self = .map(try Self(from: &reader, depth: depth), try Self(from: &reader, depth: depth))
        case 0x22: self = .set(try Self(from: &reader, depth: depth))
        case 0x30:
            _ = try reader.string()
            let name = try reader.string()
            var fields: [CQLColumn] = []
            for _ in 0..<(try reader.integer(UInt16.self)) {
                fields.append(CQLColumn(name: try reader.string(), type: try Self(from: &reader, depth: depth)))
            }
            self = .userType(name: name, fields: fields)
        case 0x31:
            var parts: [CQLType] = []
            for _ in 0..<(try reader.integer(UInt16.self)) { parts.append(try Self(from: &reader, depth: depth)) }
            self = .tuple(parts)
        case let id:
            guard let type = Self.native[id] else { throw .unexpected("there is no type \(id)") }
            self = type
        }
    }

    var name: String {
        switch self {
        case .list(let element): "list<\(element.name)>"
        case .set(let element): "set<\(element.name)>"
        case .map(let key, let value): "map<\(key.name), \(value.name)>"
        case .tuple(let parts): "tuple<\(parts.map(\.name).joined(separator: ", "))>"
        case .userType(let name, _), .custom(let name): name
        default: "\(self)"
        }
    }
}
