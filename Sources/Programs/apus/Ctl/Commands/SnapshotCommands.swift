import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ApusStorage
import ApusText
import ArgumentParser
import Crypto
import Foundation

struct SnapshotCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot", abstract: "Save, inspect and restore backups.",
        subcommands: [Save.self, Status.self, Restore.self])

    struct Save: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Save the data of one member to a file.",
            discussion: "The member keeps serving requests. The file appears only once it is complete.")
        @Argument(help: "Path of the snapshot.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let path: String = try words.only(or: "snapshot save expects one argument")
            guard session.client.endpoints.count == 1 else {
                throw CtlFailure.arguments(
                    "snapshot must be requested to one selected node, not multiple \(session.given)")
            }
            let part: String = path + ".part"
            do {
                try await session.client.snapshot { chunks in
                    var file = try SnapshotFile(part)
                    while let chunk = try await chunks.next() {
                        try file.write(chunk.blob, left: chunk.remainingBytes)
                    }
                    try file.close()
                }
                guard rename(part, path) == 0 else { throw CtlFailure(.error, "\(part) cannot be renamed to \(path)") }
            } catch {
                try? FileManager.default.removeItem(atPath: part)
                guard let error = error as? GRPCError, !error.isOfLogin else { throw error }
                throw CtlFailure(.interrupted, error)
            }
            print("Snapshot saved at \(path)")
        }
    }
}

/// A snapshot that is being received. Its last 32 bytes are the SHA-256 of all earlier ones.
private struct SnapshotFile {
    private let handle: FileHandle
    private var hash = SHA256()
    /// The most recent bytes, which are the hash once the stream ends.
    private var last = Data()
    private var written = 0
    private let shows = isatty(STDERR_FILENO) == 1

    init(_ path: String) throws {
        // An existing file would keep its permissions.
        unlink(path)
        guard (try? DiskFile(path, .replace)) != nil,
            let handle = FileHandle(forWritingAtPath: path)
        else { throw CtlFailure(.interrupted, "could not open \(path) (open \(path): \(CtlInput.lastError))") }
        self.handle = handle
    }

    mutating func write(_ bytes: Data, left: UInt64) throws {
        try handle.write(contentsOf: bytes)
        written += bytes.count
        last += bytes
        if last.count > SHA256.byteCount {
            hash.update(data: last.dropLast(SHA256.byteCount))
            last = Data(last.suffix(SHA256.byteCount))
        }
        if shows {
            let whole = Int64(written) + Int64(clamping: left)
            let text = "\rsnapshot: \(GoText.size(Int64(written))) of \(GoText.size(whole))   "
            StandardStream.error.print(text, terminator: left == 0 ? "\n" : "")
        }
    }

    /// - Throws: `CtlFailure` if the checksum does not match.
    mutating func close() throws {
        guard last.count == SHA256.byteCount, Data(hash.finalize()) == last else {
            throw CtlFailure(.error, "the snapshot is damaged or incomplete: its SHA-256 checksum does not match")
        }
        try handle.synchronize()
        try handle.close()
    }
}
