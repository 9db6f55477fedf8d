import ApusPrimitives
import ApusRuntime
import ApusStorage
public import Foundation

/// The directory in which a process without a mail server writes each mail as a file.
///
/// A file appears whole, and replaces one with the same Message-ID. Files are not synced, so a power failure can lose them.
public struct MailFiles: Sendable {
    /// The directory `mail` of the data directory. It may not exist.
    public let directory: URL
    /// Whether this process writes its mails there. Otherwise the directory has at most those of earlier runs.
    public let isInUse: Bool

    private let files: DiskFolder
    /// It is inside `files`, which may be a file system of its own.
    private let drafts: DiskFolder
    /// The name of the file that `writer` is writing, which no other process uses.
    private let draftName: String = "\(UUID().uuidString).eml"
    private let writer: BlockingQueue = BlockingQueue("apus-mail")
    /// It is separate from `writer`, so that scanning a large directory delays no mail.
    private let scanner: BlockingQueue = BlockingQueue("apus-mail-scan")

    /// Creates the directory if it is in use, or throws `AppError`.
    init(at directory: URL, isInUse: Bool) throws {
        self.directory = directory
        self.isInUse = isInUse
        files = DiskFolder(path: directory.path)
        drafts = DiskFolder(path: files.file(".drafts"))
        if isInUse { try create() }
    }

    /// Removes the mails that were written more than `age` ago. It throws the errors of the file system.
    public func remove(olderThan age: Duration) async throws {
        let limit: Date = Date(timeIntervalSinceNow: -(age / .seconds(1)))
        try await removeFiles { directory, name in
            let attributes: [FileAttributeKey: Any] = try FileManager.default.attributesOfItem(
                atPath: directory.file(name))
            return attributes[.modificationDate] as? Date ?? limit < limit
        }
    }

    /// Reads every mail, and removes those that match. It throws the errors of the file system.
    ///
    /// - Parameter matches: gets the encoded message, with its headers.
    public func remove(where matches: @escaping @Sendable (String) -> Bool) async throws {
        try await removeFiles { directory, name in
            try directory.contents(of: name).map { matches(String(decoding: $0, as: UTF8.self)) } ?? false
        }
    }

    /// Returns the path of the mail with this part of a Message-ID.
    func path(of id: String) -> String { files.file("\(id).eml") }

    /// - Throws: `HandlerOutage`, since a full or missing disk concerns all mails.
    func write(_ messages: [(id: String, bytes: [UInt8])]) async throws {
        try await writer.run {
            do {
                // An operator may have moved the directory away.
                if access(drafts.path, F_OK) != 0 { try create() }
                let draft: String = drafts.file(draftName)
                for message in messages {
                    try DiskFile(draft, .replace).write(message.bytes, at: 0)
                    guard rename(draft, path(of: message.id)) == 0 else {
                        throw DiskError(operation: "rename", path: draft, number: errno)
                    }
                }
            } catch {
                throw HandlerOutage("cannot write a mail: \(ErrorText.describe(error))")
            }
        }
    }

    private func create() throws {
        do { try DataDirectory.create(URL(filePath: drafts.path)) } catch {
            throw AppError("cannot create \(drafts.path): \(DataDirectory.reason(error))", cause: error)
        }
    }

    private func removeFiles(where matches: @escaping @Sendable (DiskFolder, String) throws -> Bool) async throws {
        try await scanner.run(mayOutliveCaller: true) {
            // A crash may have left a draft.
            for directory in [files, drafts] where access(directory.path, F_OK) == 0 {
                for name in try directory.names() where name.hasSuffix(".eml") {
                    // A file that is unreadable, or that another instance has removed, must not keep the others.
                    if (try? matches(directory, name)) == true { try directory.remove(name) }
                }
                try directory.sync()
            }
        }
    }
}
