import Foundation
import NIOCore

/// Sections 6 and 7 of the protocol.
extension CQLValue {
    /// Reads a length, and a value of that many bytes.
    init(_ type: CQLType, from reader: inout CQLReader) throws(CassandraError) {
        guard let content = try reader.bytes() else {
            self = .null
            return
        }
        var inner = CQLReader(content)
        self = try Self.content(of: type, from: &inner)
        guard inner.remaining == 0 else { throw .unexpected("\(content.readableBytes) bytes are no \(type.name)") }
    }

    private static func content(of type: CQLType, from reader: inout CQLReader) throws(CassandraError) -> Self {
        switch type {
        case .text, .ascii: return .text(try reader.text(reader.remaining))
        case .blob, .custom: return .blob(reader.rest())
        case _ where reader.remaining == 0: return .empty
        case .boolean: return .boolean(try reader.integer(UInt8.self) != 0)
        case .tinyint: return .integer(Int64(try reader.integer(Int8.self)))
        case .smallint: return .integer(Int64(try reader.integer(Int16.self)))
        case .int: return .integer(Int64(try reader.integer(Int32.self)))
        case .bigint, .counter: return .integer(try reader.integer())
        case .varint: return .varint(CQLVarint(bytes: reader.rest()))
        case .decimal:
            let scale = try reader.integer(Int32.self)
            return .decimal(unscaled: CQLVarint(bytes: reader.rest()), scale: scale)
        case .float: return .float(Float(bitPattern: try reader.integer()))
        case .double: return .double(Double(bitPattern: try reader.integer()))
        case .uuid, .timeuuid:
            return .uuid(UUID(uuid: try reader.slice(16).withUnsafeReadableBytes { $0.loadUnaligned(as: uuid_t.self) }))
        case .inet: return .inet(Array(try reader.slice(reader.remaining == 4 ? 4 : 16).readableBytesView))
        case .timestamp: return .timestamp(milliseconds: try reader.integer())
        case .date: return .date(days: Int32(bitPattern: try reader.integer(UInt32.self) ^ 0x8000_0000))
        case .time: return .time(nanoseconds: try reader.integer())
        case .duration:
            guard let months = Int32(exactly: try reader.variableInteger()),
                let days = Int32(exactly: try reader.variableInteger())
            else { throw .unexpected("a duration is out of range") }
            return .duration(months: months, days: days, nanoseconds: try reader.variableInteger())
        case .list(let element): return .list(try elements(of: element, from: &reader))
        case .set(let element): return .set(try elements(of: element, from: &reader))
        case .map(let key, let value):
            var entries: [Entry] = []
            for _ in 0..<(try reader.count(ofAtLeast: 8)) {
                entries.append(Entry(try Self(key, from: &reader), try Self(value, from: &reader)))
            }
            return .map(entries)
        case .tuple(let types): return .tuple(try parts(of: types, from: &reader))
        case .userType(_, let fields):
            let values = try parts(of: fields.map(\.type), from: &reader)
            return .userType(Dictionary(zip(fields.map(\.name), values)) { first, _ in first })
        }
    }

    private static func elements(of type: CQLType, from reader: inout CQLReader) throws(CassandraError) -> [Self] {
        var values: [Self] = []
        for _ in 0..<(try reader.count(ofAtLeast: 4)) { values.append(try Self(type, from: &reader)) }
        return values
    }

    /// A value that was written before its type got another field ends early.
    private static func parts(of types: [CQLType], from reader: inout CQLReader) throws(CassandraError) -> [Self] {
        try types.map { type throws(CassandraError) in reader.remaining == 0 ? .null : try Self(type, from: &reader) }
    }
}
