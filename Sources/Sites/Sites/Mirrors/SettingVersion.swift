import ApusPrimitives

/// Orders the changes of one setting across sites. The greater version wins.
struct SettingVersion: Sendable, Comparable {
    /// The time of the change in microseconds on the `SharedClock`; always greater than that of the replaced change.
    var stamp: Int64
    var site: String
    /// A random tie-breaker, because a site that was restored from a backup may give two changes the same `stamp`.
    var salt: UInt32

    static func < (left: Self, right: Self) -> Bool {
        (left.stamp, left.site, left.salt) < (right.stamp, right.site, right.salt)
    }
}

extension SettingVersion {
    init(from reader: inout ByteReader) throws {
        self.init(stamp: try reader.read(), site: try reader.readString(), salt: try reader.read())
    }

    func write(to writer: inout ByteWriter) {
        writer.write(stamp)
        writer.write(site)
        writer.write(salt)
    }
}

struct SharedSetting: Sendable {
    var version: SettingVersion
    /// Nil if the setting is deleted.
    var value: Bytes?

    var encoded: Bytes {
        var writer = ByteWriter()
        version.write(to: &writer)
        writer.write(optional: value)
        return Bytes(writer.bytes)
    }
}

extension SharedSetting {
    init(decoding bytes: Bytes) throws {
        var reader = ByteReader(bytes.array)
        self.init(version: try SettingVersion(from: &reader), value: try reader.readOptionalBytes())
    }
}

/// A setting's version, with a hash of its value to detect changes. The record stays after the setting is deleted.
struct SettingRecord: Sendable {
    var version: SettingVersion
    /// The value's digest, or nil if the setting is deleted.
    var digest: Bytes?
    /// When the setting was written, as recorded by this site's `ConfigCenter`.
    var written: Int64

    var encoded: Bytes {
        var writer = ByteWriter()
        version.write(to: &writer)
        writer.write(optional: digest)
        writer.write(written)
        return Bytes(writer.bytes)
    }
}

extension SettingRecord {
    init(decoding bytes: Bytes) throws {
        var reader = ByteReader(bytes.array)
        self.init(
            version: try SettingVersion(from: &reader), digest: try reader.readOptionalBytes(),
            written: try reader.read())
    }
}
