import ApusApp
import ApusRuntime
import ApusSecurity
import ApusStorage
import Foundation

/// A mail as it is stored.
struct MailFile: Sendable {
    let name: String
    let text: [UInt8]
}

/// `mail/` in the data folder. A file appears whole or not at all, and is never replaced by another mail.
///
/// A batch costs two syncs: the `MailJournal` makes its texts durable, and the directory its names. So after a power failure, a
/// file that is incomplete needs repair, and one that is missing was removed on purpose or was never acknowledged.
struct MailFolder: Sendable {
    /// The most calls of `add` at a time.
    static let maxWriters = 512

    var maxJournalBytes = MailJournal.maxBytes
    private let data: DiskFolder
    private let mails: DiskFolder
    /// Inside `mails`, which may be a file system of its own.
    private let journals: DiskFolder
    private let drafts: DiskFolder
    private let journalName: String
    private let lane = BlockingQueue("shop-mail", count: 1, maxWaiting: maxWriters)

    /// Removes the drafts that a crash of `instance` has left.
    init(in folder: URL, for instance: String, disk: Disk = .posix) throws {
        data = DiskFolder(path: folder.path, disk: disk)
        mails = DiskFolder(path: data.file("mail"), disk: disk)
        journals = DiskFolder(path: mails.file(".drafts"), disk: disk)
        drafts = DiskFolder(path: journals.file(instance), disk: disk)
        journalName = "\(instance).journal"
        try create()
        for name in try drafts.names() { try drafts.remove(name) }
    }

    /// Completes the files that a power failure has left empty, short or with holes. Call it before `add`.
    ///
    /// - Returns: their number.
    func repair() async throws -> Int {
        try await lane.run {
            let journal = try openJournal()
            let writer = try MailWriter(from: drafts, to: mails)
            var count = 0
            try journal.recover { mail in
                // A file that somebody has made unreadable must not stop all further mails.
                guard let found = try? mails.contents(of: mail.name),
                    found.contains(0) || found.count < mail.text.count && mail.text.starts(with: found)
                else { return }
                try writer.replace(mail)
                count += 1
            }
            return count
        }
    }

    /// Returns when there is a durable file with each name: a new one, or one that was there.
    func add(_ batch: [MailFile]) async throws {
        guard !batch.isEmpty else { return }
        try await lane.run {
            // Also for files that are there, whose writer may never start again.
            try openJournal().append(batch, maxBytes: maxJournalBytes)
            let writer = try MailWriter(from: drafts, to: mails)
            for mail in batch { try writer.create(mail) }
            try mails.sync()
        }
    }

    private func openJournal() throws -> MailJournal {
        // An operator may have moved the whole folder away.
        if access(drafts.path, F_OK) != 0 { try create() }
        return try MailJournal(journalName, in: journals)
    }

    private func create() throws {
        try DataDirectory(.shop, at: URL(filePath: drafts.path))
        try data.sync()
    }
}
