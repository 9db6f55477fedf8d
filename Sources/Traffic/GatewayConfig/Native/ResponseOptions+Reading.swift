import ApusDocuments
import ApusGateway

extension ResponseCompression {
    /// Reads `compression`, which is `true`, `false` or a mapping.
    static func read(_ node: PolicyNode) throws -> ResponseCompression? {
        var settings = ResponseCompression()
        guard !node.isScalar else { return try node.bool() ? settings : nil }
        try node.fields { fields in
            if let node = fields["level"] { settings.level = try node.int(in: 1...9) }
            if let node = fields["minimumSize"] { settings.minimumBytes = try node.byteCount() }
            if let node = fields["types"] { settings.types = try node.strings().map { $0.lowercased() } }
        }
        return settings
    }
}

extension ResponseCache {
    /// Reads `cache`, which is `true`, `false` or a mapping.
    static func read(_ node: PolicyNode) throws -> ResponseCache? {
        guard !node.isScalar else { return try node.bool() ? ResponseCache() : nil }
        return try node.fields { fields in
            ResponseCache(
                maxBytes: try fields["size"]?.byteCount() ?? defaultBytes,
                maxEntryBytes: try fields["entrySize"]?.byteCount() ?? defaultEntryBytes,
                lockTimeout: try fields["lockTimeout"]?.duration() ?? defaultLockTimeout)
        }
    }
}
