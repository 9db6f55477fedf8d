import ApusKV
import ApusPrimitives
import NIOCore

/// Writes the few messages that make up nearly all traffic, directly into memory of the size that `ProtoSize` computes.
extension ProtobufBuilder {
    /// Allocates at least `capacity` bytes and returns what `body` writes into them. Traps if `body` writes more.
    static func buffer(capacity: Int, _ body: (inout ProtobufBuilder) -> Void) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: capacity) { write(into: $0, body) }
        return buffer
    }

    static func array(capacity: Int, _ body: (inout ProtobufBuilder) -> Void) -> [UInt8] {
        [UInt8](unsafeUninitializedCapacity: capacity) { memory, count in
            count = write(into: UnsafeMutableRawBufferPointer(memory), body)
        }
    }

    private static func write(into memory: UnsafeMutableRawBufferPointer, _ body: (inout ProtobufBuilder) -> Void)
        -> Int
    {
        var builder = ProtobufBuilder(filling: memory)
        body(&builder)
        return builder.count
    }

    /// Appends fields that are already encoded.
    mutating func raw(_ content: [UInt8]) {
        content.withUnsafeBytes { append($0) }
    }

    /// Writes a varint field with the given field number. A value of zero is omitted, as proto3 requires.
    @inline(__always)
    mutating func field(_ number: Int, _ value: UInt64) {
        if value != 0 { varint(number, value) }
    }

    @inline(__always)
    mutating func field(_ number: Int, _ value: Int64) {
        field(number, UInt64(bitPattern: value))
    }

    mutating func field(_ number: Int, _ value: Bool) {
        if value { varint(number, 1) }
    }

    mutating func field(_ number: Int, _ value: Bytes) {
        if !value.isEmpty { bytes(number, value.array) }
    }

    mutating func field(_ number: Int, _ text: String) {
        if !text.isEmpty { string(number, text) }
    }
}

enum ProtoSize {
    /// The maximum size of a numeric field, including its tag.
    static let maximumNumber = 11

    static func varint(_ value: UInt64) -> Int { ProtobufBuilder.size(ofVarint: value) }

    static func field(_ value: UInt64) -> Int { value == 0 ? 0 : 1 + varint(value) }
    static func field(_ value: Int64) -> Int { field(UInt64(bitPattern: value)) }
    static func content(_ count: Int) -> Int { 1 + varint(UInt64(count)) + count }
    static func field(_ value: Bytes) -> Int { value.isEmpty ? 0 : content(value.count) }
}

/// etcd's `ResponseHeader`.
struct WireHeader: Sendable {
    var clusterID: UInt64
    var memberID: UInt64
    var revision: Int64
    var term: UInt64

    /// The maximum encoded size of a header in bytes, including its protobuf tag and length.
    static let maximumSize = 2 + 4 * ProtoSize.maximumNumber

    var size: Int {
        ProtoSize.field(clusterID) + ProtoSize.field(memberID) + ProtoSize.field(revision) + ProtoSize.field(term)
    }
}

extension ProtobufBuilder {
    mutating func header(_ header: WireHeader) {
        begin(1, count: header.size)
        field(1, header.clusterID)
        field(2, header.memberID)
        field(3, header.revision)
        field(4, header.term)
    }

    mutating func keyValue(_ number: Int, _ kv: KeyValue) {
        begin(number, count: kv.wireSize)
        field(1, kv.key)
        field(2, kv.createRevision.rawValue)
        field(3, kv.modRevision.rawValue)
        field(4, kv.version)
        field(5, kv.value)
        field(6, kv.lease.rawValue)
    }

    mutating func event(_ number: Int, _ event: Event) {
        begin(number, count: event.wireSize)
        if event.kind == .delete { field(1, 1 as UInt64) }
        keyValue(2, event.kv)
        if let previous = event.previous { keyValue(3, previous) }
    }
}

extension KeyValue {
    /// The encoded size, without the tag and length.
    var wireSize: Int {
        ProtoSize.field(key) + ProtoSize.field(createRevision.rawValue) + ProtoSize.field(modRevision.rawValue)
            + ProtoSize.field(version) + ProtoSize.field(value) + ProtoSize.field(lease.rawValue)
    }
}

extension Event {
    var wireSize: Int {
        (kind == .delete ? 2 : 0) + ProtoSize.content(kv.wireSize)
            + (previous.map { ProtoSize.content($0.wireSize) } ?? 0)
    }
}
