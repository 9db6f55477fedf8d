import ApusApp
import Foundation

/// The directories that hold mails. Instances with the same data directory share them.
struct MailSpools: Sendable {
    let directory: URL
    let usesSMTP: Bool
    /// `mail/`, which has all mails without SMTP, and the rejected ones with it.
    let files: FileSpool
    /// The spool for new mails: `mail/outgoing/` with SMTP, and otherwise `files`.
    let target: FileSpool
    /// Includes a queue that an earlier run with SMTP has left. The queue is first, because files move out of it.
    let all: [FileSpool]

    init(in data: URL, for instance: String, usesSMTP: Bool) throws {
        self.usesSMTP = usesSMTP
        directory = data.appending(path: "mail")
        files = try FileSpool(at: directory, for: instance)
        let outgoing: URL = directory.appending(path: "outgoing")
        let hasQueue: Bool = usesSMTP || FileManager.default.fileExists(atPath: outgoing.path)
        all = hasQueue ? [try FileSpool(at: outgoing, for: instance), files] : [files]
        target = usesSMTP ? all[0] : files
    }
}
