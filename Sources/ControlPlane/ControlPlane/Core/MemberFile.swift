import ApusPrimitives
import ApusStorage
import Foundation

/// The file in the data directory that records the IDs of the member and the cluster, and the founding members.
enum MemberFile {
    static let name = "identity"

    /// Reads the member file in `folder`. Returns nil if the file does not exist.
    ///
    /// - Throws: `ControlPlaneError` `.badData` if the file is damaged.
    static func read(in folder: String) throws(ControlPlaneError) -> ClusterPlan? {
        let path = "\(folder)/\(name)"
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        do {
            let bytes = [UInt8](try Data(contentsOf: URL(filePath: path)))
            var reader = ByteReader(bytes)
            let checksum = try reader.read(UInt32.self)
            guard CRC32C.checksum(bytes.dropFirst(4)) == checksum else {
                throw ByteReader.Malformed(offset: 0, expected: "the checksum of what follows")
            }
            return try ClusterPlan(decoding: Array(bytes.dropFirst(4)))
        } catch {
            throw ControlPlaneError(.badData, "cannot read \(path)", cause: error)
        }
    }

    /// Writes the file atomically, and creates the directory if necessary.
    ///
    /// - Throws: `ControlPlaneError` `.badData`.
    static func write(_ plan: ClusterPlan, in folder: String) throws(ControlPlaneError) {
        var writer = ByteWriter()
        let content = plan.encoded()
        writer.write(CRC32C.checksum(content))
        writer.write(raw: content)
        do {
            try DataFolder(path: folder).prepareLogDirectory()
            try DiskFolder(path: folder).replace(name, with: writer.bytes)
        } catch {
            throw ControlPlaneError(
                .badData, "--data-dir: cannot create or write the data directory \(folder)", cause: error)
        }
    }
}
