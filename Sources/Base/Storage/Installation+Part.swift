import ApusPrimitives

extension Installation {
    /// Something that an installation must not lose. Its name is a path relative to the data directory, without tabs.
    package struct Part: Sendable {
        package enum Kind: String, Sendable {
            case directory, constant, file, log, inspected
        }

        package let name: String
        let kind: Kind
        var headBytes = 0
        var mark: Mark?
        var location: String?

        /// A subdirectory, which gets a marker with the installation's ID.
        package static func directory(_ name: String) -> Part { Part(name: name, kind: .directory) }

        /// A file that never changes, such as a key or a snapshot.
        package static func constant(_ name: String) -> Part { Part(name: name, kind: .constant) }

        /// A file that changes, and is never empty.
        package static func file(_ name: String) -> Part { Part(name: name, kind: .file) }

        /// A file that changes after its first `headBytes`, which must differ between installations.
        package static func log(_ name: String, headBytes: Int = DiskFrame.headerBytes) -> Part {
            Part(name: name, kind: .log, headBytes: headBytes)
        }

        /// Something that the caller has inspected itself, such as a database.
        ///
        /// - Parameters:
        ///   - location: what an error calls it; by default, its path in the data directory.
        ///   - mark: nil if it is missing or empty.
        package static func inspected(_ name: String, at location: String? = nil, mark: Mark?) -> Part {
            Part(name: name, kind: .inspected, mark: mark, location: location)
        }
    }

    /// The identity and generation that the caller found in an `inspected` part.
    package struct Mark: Sendable, Equatable {
        /// Must equal the recorded one. It has no tabs or line breaks.
        package var identity: String
        /// Must not be lower than the recorded one. If another process raises and records it between the caller's
        /// inspection and `check`, the caller has to inspect again.
        package var generation: UInt64
        /// The installation's ID, if the part stores it. It is compared even if the part is not recorded.
        package var installation: String?

        package init(identity: String, generation: UInt64 = 0, installation: String? = nil) {
            self.identity = identity
            self.generation = generation
            self.installation = installation
        }
    }

    /// The digest of a `constant` file covers this many bytes at each end. Large files have checksums of their own.
    private static let sampleBytes = 16 * 1024

    /// Returns how `part` would be recorded now, or nil if it is missing or empty.
    func entry(of part: Part) throws(DiskError) -> InstallationRecord.Entry? {
        var entry = InstallationRecord.Entry(kind: part.kind, wayOut: wayOut)
        if part.kind == .inspected {
            guard let mark = part.mark else { return nil }
            entry.identity = mark.identity
            entry.number = mark.generation
            return entry
        }
        guard folder.has(part.name) else { return nil }
        if part.kind == .directory { return entry }
        let file = try DiskFile(folder.file(part.name), .read)
        let size = try file.size()
        guard size > 0 else { return nil }
        if part.kind == .file { return entry }
        var sample = try file.read(at: 0, count: part.kind == .log ? part.headBytes : min(size, Self.sampleBytes))
        if part.kind == .constant, size > Self.sampleBytes {
            sample += try file.read(at: size - Self.sampleBytes, count: Self.sampleBytes)
        }
        // Reversed, because all bytes that end with their own checksum have the same checksum.
        entry.identity = String(CRC32C.checksum(sample.reversed()), radix: 16)
        entry.number = UInt64(part.kind == .log ? part.headBytes : size)
        return entry
    }
}
