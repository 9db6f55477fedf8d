import ApusKV
import ApusPrimitives
import Foundation

struct ConsulEntry: Equatable, Sendable {
    static let maximumValueBytes = 512 * 1024
    private static let format: UInt8 = 1

    let key: Bytes
    var value = Bytes.empty
    var flags: UInt64 = 0
    /// How often it has been locked.
    var lockIndex: UInt64 = 0
    var session: String?
    /// Nil until the transaction that sets it has a revision.
    var createIndex: Int64?
    var modifyIndex: Int64?

    init(key: Bytes) {
        self.key = key
    }

    /// A value without the header, such as one from `apus ctl`, is used unchanged.
    init(stored kv: KeyValue) {
        key = kv.key.suffix(after: ConsulKeys.entries)
        (value, createIndex, modifyIndex) = (kv.value, kv.createRevision.rawValue, kv.modRevision.rawValue)
        var reader = ByteReader(kv.value.array)
        guard (try? reader.read(UInt8.self)) == Self.format, let flags = try? reader.readVariable(),
            let lockIndex = try? reader.readVariable(), let session = try? reader.readString(),
            let value = try? reader.readBytes()
        else { return }
        (self.flags, self.lockIndex, self.session, self.value) = (
            flags, lockIndex, session.isEmpty ? nil : session, value
        )
    }

    var stored: Bytes {
        var writer = ByteWriter()
        writer.write(Self.format)
        writer.writeVariable(flags)
        writer.writeVariable(lockIndex)
        writer.write(session ?? "")
        writer.write(value)
        return Bytes(writer.bytes)
    }
}

/// Bypasses `JSONValue`, because the flags of Consul's semaphores need all 64 bits.
extension ConsulEntry: Encodable {
    private enum CodingKeys: String, CodingKey {
        case key = "Key"
        case value = "Value"
        case flags = "Flags"
        case lockIndex = "LockIndex"
        case session = "Session"
        case createIndex = "CreateIndex"
        case modifyIndex = "ModifyIndex"
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(key.text, forKey: .key)
        try container.encode(value.isEmpty ? nil : Data(value.array).base64EncodedString(), forKey: .value)
        try container.encode(flags, forKey: .flags)
        try container.encode(lockIndex, forKey: .lockIndex)
        try container.encodeIfPresent(session, forKey: .session)
        try container.encode(createIndex, forKey: .createIndex)
        try container.encode(modifyIndex, forKey: .modifyIndex)
    }
}
