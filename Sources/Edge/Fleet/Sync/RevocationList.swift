package import ApusPrimitives

/// The revoked and replaced credentials of a fleet. The centers' store, the link and a node's disk use the same encoding.
///
/// Credentials are issued offline, so there is no record of which exist. An entry therefore rejects all credentials
/// of its subject, except for the one replacement that it names.
package struct RevocationList: Equatable, Sendable {
    /// The maximum number of entries. Even with the longest names, the list fits into one store value and one frame.
    package static let maxEntries: Int = 10_000
    private static let format: Int = 1

    /// The number of changes so far. It goes back when the store is restored from a backup.
    package private(set) var version: Int = 0
    package private(set) var bytes: [UInt8] = []
    /// Identifies the contents. It is never 0, which is what a device reports.
    package private(set) var digest: Int = 0
    private var bySubject: [String: Revocation] = [:]

    package init() { encode() }

    /// - Throws: `ByteReader.Malformed`, also for the format of a later release.
    package init(from reader: inout ByteReader) throws {
        guard try reader.readCount() == Self.format else {
            throw ByteReader.Malformed(offset: 0, expected: "a revocation list of format \(Self.format)")
        }
        version = try reader.readCount()
        let entries: [Revocation] = try reader.readList { reader in
            let subject: String = try reader.readString()
            let serial: String = try reader.readString()
            return Revocation(subject: subject, replacement: serial.isEmpty ? nil : serial)
        }
        for entry in entries { bySubject[entry.subject] = entry }
        encode()
    }

    /// The entries, sorted by subject.
    package var entries: [Revocation] { bySubject.values.sorted { $0.subject < $1.subject } }

    /// - Parameter serial: nil for an original credential.
    /// - Throws: `EdgeError` `.revoked`.
    package func check(_ subject: String, serial: String?) throws(EdgeError) {
        guard let entry = bySubject[subject], serial == nil || serial != entry.replacement else { return }
        let advice: String =
            entry.replacement.map { "use its replacement, which has the serial \($0)" }
            ?? "`apus edge reissue` creates a replacement"
        throw EdgeError(.revoked, "this credential of \(subject) has been revoked; \(advice)")
    }

    /// Revokes all credentials of `subject`, except for the one with the serial `replacement`.
    package mutating func revoke(_ subject: String, except replacement: String? = nil) throws(EdgeError) {
        let entry = Revocation(subject: subject, replacement: replacement)
        guard bySubject[subject] != entry else { return }
        guard bySubject[subject] != nil || bySubject.count < Self.maxEntries else {
            throw EdgeError(.invalid, "the revocation list is full: it holds at most \(Self.maxEntries) names")
        }
        bySubject[subject] = entry
        version += 1
        encode()
    }

    package func isEnforced(by node: NodeHealth) -> Bool { node[.revocationDigest] == digest }

    private mutating func encode() {
        var writer = ByteWriter()
        writer.write(count: Self.format)
        writer.write(count: version)
        writer.write(list: entries) { entry, writer in
            writer.write(entry.subject)
            writer.write(entry.replacement ?? "")
        }
        bytes = writer.bytes
        digest = Int(CRC32C.checksum(bytes)) + 1
    }
}
