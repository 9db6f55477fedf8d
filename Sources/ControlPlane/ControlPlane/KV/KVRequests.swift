import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusPrimitives
import NIOCore
import SwiftProtobuf

extension BinaryDecodingOptions {
    /// Decoding options that raise swift-protobuf's depth limit, because the default of 100 rejects valid transactions.
    /// Transactions can nest up to `maximumOperationsPerTransaction` levels deep, since each level counts as one
    /// operation. Each level adds two nested protobuf messages.
    static let transaction: BinaryDecodingOptions = {
        var options = BinaryDecodingOptions()
        options.messageDepthLimit = 2 * KVStore.maximumOperationsPerTransaction + 4
        return options
    }()
}

/// Decodes and validates KV requests. The checks run in the same order as etcd's, so clients get the same errors.
enum KVRequests {
    /// Decodes a transaction without validating it. Throws `EtcdError` if it is too deep, `GRPCError` if malformed.
    static func txn(_ bytes: ByteBuffer) throws -> EtcdTxnRequest {
        do {
            return try EtcdTxnRequest(serializedBytes: Array(bytes.readableBytesView), options: .transaction)
        } catch BinaryDecodingError.messageDepthLimit {
            throw EtcdError.tooManyOperations
        } catch {
            throw GRPCError(.invalidArgument, "the request is not a \(EtcdTxnRequest.protoMessageName)", cause: error)
        }
    }

    /// Decodes and validates a put request. Throws `GRPCError` if it is malformed, and `EtcdError` if it is invalid.
    static func put(_ bytes: ByteBuffer) throws -> PutRequest {
        let read = bytes.readFields(into: PutRequest(key: .empty, value: .empty)) { fields, field in
            switch field.number {
            case 1: fields.key = Bytes([UInt8](try field.content()))
            case 2: fields.value = Bytes([UInt8](try field.content()))
            case 3: fields.lease = LeaseID(try field.integer())
            case 4: fields.previous = try field.integer() != 0
            case 5: fields.ignoreValue = try field.integer() != 0
            case 6: fields.ignoreLease = try field.integer() != 0
            default: return false
            }
            return true
        }
        guard let read else {
            let request = try EtcdPutRequest.decoded(bytes)
            try request.check()
            return PutRequest(request)
        }
        if read.key.isEmpty { throw EtcdError.emptyKey }
        if read.ignoreValue, !read.value.isEmpty { throw EtcdError.valueProvided }
        if read.ignoreLease, read.lease != .none { throw EtcdError.leaseProvided }
        return read
    }

    /// Decodes and validates a range request. Decoding throws `GRPCError`, and validation throws `EtcdError`.
    static func range(_ bytes: ByteBuffer) throws -> (RangeRequest, isSerializable: Bool) {
        struct Fields {
            var key = Bytes.empty
            var end = Bytes.empty
            var limit: Int64 = 0
            var revision: Int64 = 0
            var isSerializable = false
            var keysOnly = false
            var countOnly = false
        }
        // This fast path reads only the common fields. A request that sorts or filters uses the generated decoder.
        let read = bytes.readFields(into: Fields()) { fields, field in
            switch field.number {
            case 1: fields.key = Bytes([UInt8](try field.content()))
            case 2: fields.end = Bytes([UInt8](try field.content()))
            case 3: fields.limit = try field.integer()
            case 4: fields.revision = try field.integer()
            case 7: fields.isSerializable = try field.integer() != 0
            case 8: fields.keysOnly = try field.integer() != 0
            case 9: fields.countOnly = try field.integer() != 0
            default: return false
            }
            return true
        }
        guard let read else {
            let request = try EtcdRangeRequest.decoded(bytes)
            try request.check()
            return (try RangeRequest(request), request.serializable)
        }
        if read.key.isEmpty { throw EtcdError.emptyKey }
        let request = RangeRequest(
            KeyRange(key: read.key, rangeEnd: read.end), limit: Int(read.limit), revision: Revision(read.revision),
            keysOnly: read.keysOnly, countOnly: read.countOnly)
        return (request, read.isSerializable)
    }
}

extension ByteBuffer {
    /// Decodes a message by calling `read` with each field. Returns nil if it is malformed, or if `read` returns false
    /// for a field that it does not handle. The caller then falls back to the generated decoder.
    @inline(__always)
    fileprivate func readFields<Value>(into value: Value, _ read: (inout Value, ProtobufScanner.Field) throws -> Bool)
        -> Value?
    {
        try? withUnsafeReadableBytes { bytes -> Value? in
            var scanner = ProtobufScanner(bytes)
            var value: Value = value
            while let field = try scanner.next() {
                guard try read(&value, field) else { return nil }
            }
            return value
        }
    }
}
