import ApusPrimitives

/// The envelope of a snapshot: a signature, a 16-bit version, the content, and a CRC-32C of all three.
package struct SnapshotEnvelope: Sendable {
    private let signature: [UInt8]
    private let version: UInt16

    package init(signature: String, version: UInt16) {
        self.signature = Array(signature.utf8)
        self.version = version
    }

    package func seal(_ content: [UInt8]) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: signature)
        writer.write(version)
        writer.write(raw: content)
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    /// Checks the envelope, and returns the content.
    package func open(_ bytes: [UInt8]) throws(AnomalySnapshotError) -> ArraySlice<UInt8> {
        let body = bytes.dropLast(MemoryLayout<UInt32>.size)
        var header = ByteReader(body.dropFirst(signature.count))
        var trailer = ByteReader(bytes[body.endIndex...])
        guard body.starts(with: signature), let found = try? header.read(UInt16.self) else {
            throw AnomalySnapshotError(.damaged, "the data does not begin with the header of a snapshot")
        }
        guard (try? trailer.read(UInt32.self)) == CRC32C.checksum(body) else {
            throw AnomalySnapshotError(.damaged, "the snapshot is truncated or corrupted: its checksum does not match")
        }
        guard found == version else {
            throw AnomalySnapshotError(
                .unsupportedVersion, "the snapshot has format \(found), and this release reads format \(version)")
        }
        return body.suffix(header.remaining)
    }
}
