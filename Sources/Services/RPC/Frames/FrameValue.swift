import ApusPrimitives
import Foundation
import NIOCore

/// A value in a frame. Its first byte gives the format: raw bytes, protobuf, or JSON if protobuf cannot hold the type.
///
/// Protobuf identifies fields by number, so it could misread a value if client and server have different schemas. In
/// that case, the client sets `byNameFlag` in the format byte, and both sides use JSON.
struct FrameValue: RPCPayload {
    private enum Format: UInt8 {
        case bytes, protobuf, json
    }

    /// The maximum size of a value, in bytes. Even with a `FrameCallHead` added, the length fits in 32 bits.
    static let maxBytes = 1 << 30
    static let byNameFlag: UInt8 = 0x80
    private static let codings = Locked<[ObjectIdentifier: MessageCoding?]>([:])

    let bytes: ByteBuffer

    var byteCount: Int { bytes.readableBytes }
    var isByName: Bool { (bytes.peekInteger(as: UInt8.self) ?? 0) & Self.byNameFlag != 0 }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        var bytes = bytes
        switch bytes.readInteger(as: UInt8.self).flatMap({ Format(rawValue: $0 & ~Self.byNameFlag) }) {
        case .bytes:
            if type == ByteBuffer.self { return unsafeBitCast(bytes, to: type) }
            if type == [UInt8].self { return unsafeBitCast([UInt8](buffer: bytes), to: type) }
            if type == Data.self { return unsafeBitCast(Data(bytes.readableBytesView), to: type) }
        case .protobuf:
            if let coding = Self.coding(of: type) { return try coding.decode(type, from: bytes) }
        case .json: return try ExactJSON.decode(type, from: Data(bytes.readableBytesView))
        case nil: throw Problem.badRequest("The value has an unknown format.", field: "format")
        }
        throw Problem.unprocessable("The value is not a \(type).")
    }

    func encode(_ value: some Encodable) throws -> ByteBuffer { try Self.encode(value, byName: isByName) }

    static func encode<Value: Encodable>(_ value: Value, byName: Bool) throws -> ByteBuffer {
        guard byName else { return try encode(value) }
        var hasPositions: Bool = false
        if case .shaped = coding(of: Value.self) {
            hasPositions = Value.self != ByteBuffer.self && Value.self != [UInt8].self && Value.self != Data.self
        }
        var bytes: ByteBuffer = try hasPositions ? marked(.json, ExactJSON.encode(value)) : encode(value)
        bytes.withUnsafeMutableReadableBytes { $0[0] |= byNameFlag }
        return bytes
    }

    /// - Throws: `EncodingError`; `Problem` 413 if the encoded value exceeds `maxBytes`.
    static func encode<Value: Encodable>(_ value: Value) throws -> ByteBuffer {
        if Value.self == ByteBuffer.self { return try marked(.bytes, unsafeBitCast(value, to: ByteBuffer.self)) }
        if Value.self == [UInt8].self { return try marked(.bytes, unsafeBitCast(value, to: [UInt8].self)) }
        if Value.self == Data.self { return try marked(.bytes, unsafeBitCast(value, to: Data.self)) }
        // Fall back to JSON if protobuf cannot represent the type or this value, such as a list that contains nil.
        guard let message = try? coding(of: Value.self)?.encode(value) else {
            return try marked(.json, try ExactJSON.encode(value))
        }
        return try marked(.protobuf, message)
    }

    /// Encodes a call's input. An encoding error becomes a `Problem` 400, so that it is not blamed on the server.
    static func input(_ value: some Encodable, of method: String, byName: Bool) throws -> ByteBuffer {
        do { return try encode(value, byName: byName) } catch {
            throw Problem.badRequest("The input of \(method) cannot be encoded: \(error).")
        }
    }

    private static func marked(_ format: Format, _ content: ByteBuffer) throws -> ByteBuffer {
        try content.withUnsafeReadableBytes { try marked(format, $0) }
    }

    private static func marked(_ format: Format, _ content: some ContiguousBytes) throws -> ByteBuffer {
        try content.withUnsafeBytes { content in
            guard content.count <= maxBytes else { throw Problem.payloadTooLarge(limit: maxBytes) }
            var bytes = ByteBufferAllocator().buffer(capacity: content.count + 1)
            bytes.writeInteger(format.rawValue)
            bytes.writeBytes(content)
            return bytes
        }
    }

    static func coding(of type: any Any.Type) -> MessageCoding? {
        if let known = codings.withLock({ $0[ObjectIdentifier(type)] }) { return known }
        let coding = (type as? any Decodable.Type).flatMap { try? MessageCoding($0) }
        codings.withLock { $0[ObjectIdentifier(type)] = .some(coding) }
        return coding
    }
}
