import ApusConfig
package import ApusCoordination
import ApusJSON
import ApusPrimitives
package import Logging

/// Identifies the latest change to a setting or a file.
package enum ChangeOrigin: Hashable, Codable, Sendable {
    case setting(ConfigScope, key: String, version: Int)
    case file(ConfigPath, version: Int)
    case gray(ConfigPath, version: Int)
}

/// Lets a program read the timeline of changes, revert a change, and reapply it.
package final class ChangeManager: Sendable {
    private let author: String
    private let timeline: AuditTimeline
    private let history: LiveSettingsHistory?
    /// The last aborted canary release, which cannot be restored from the file's history.
    private let aborted = Locked<(path: ConfigPath, text: String, rule: GrayRule)?>(nil)

    package init(_ sources: ConsoleSources, author: String, logger: Logger) {
        self.author = author
        timeline = AuditTimeline(sources, logger: logger)
        history = LiveSettingsHistory(sources, logger: logger)
    }

    /// Returns the entries of other authors, or nil if a source did not respond.
    package func entries(within timeout: Duration) async -> [AuditEntry]? {
        let reading = await timeline.entries(within: timeout)
        return reading.missing.isEmpty ? reading.entries.filter { $0.author != author } : nil
    }

    /// Reverts a change. Throws if its subject has been changed again, or if the store fails.
    package func takeBack(_ origin: ChangeOrigin, reason: String) async throws {
        let (history, access) = try connect()
        switch origin {
        case .setting(let scope, let key, let version):
            try await history.takeBack(version, of: key, in: scope, by: author, reason: reason)
        case .file(let path, 1): try await access.delete(path, ConfigWrite(note: reason, expecting: 1))
        case .file(let path, let version):
            try await access.rollback(path, to: version - 1, ConfigWrite(note: reason, expecting: version))
        case .gray(let path, let version):
            if let file = try access.grayFile(path),
                let rule = try access.list().first(where: { $0.path == path })?.gray
            {
                aborted.withLock { $0 = (path, file.text, rule) }
            }
            try await access.abortGray(path, ConfigWrite(note: reason, expecting: version))
        }
    }

    /// Has no effect unless the latest change to its subject is this author's `takeBack`.
    package func reapply(_ origin: ChangeOrigin, reason: String) async throws {
        let (history, access) = try connect()
        switch origin {
        case .setting(let scope, let key, let version):
            let versions = try await history.center(for: key, in: scope).history().filter {
                $0.changes.contains { $0.key == key }
            }
            guard versions.count > 1, versions[1].version == version, SignedNote(versions[0].note).author == author
            else { return }
            try await history.takeBack(versions[0].version, of: key, in: scope, by: author, reason: reason)
        case .file(let path, let version), .gray(let path, let version):
            guard let last = try await access.history(of: path).first, last.version == version + 1,
                last.author == author
            else { return }
            guard case .gray = origin else {
                // The first version was reverted by deleting the file.
                let write = ConfigWrite(note: reason, expecting: version == 1 ? nil : version + 1)
                try await access.rollback(path, to: version, write)
                return
            }
            guard let gray = aborted.withLock({ $0 }), gray.path == path else {
                throw Problem.notFound("The canary release of \(path) is no longer known.")
            }
            try await access.publish(
                gray.text, to: path, gray: gray.rule, ConfigWrite(note: reason, expecting: version + 1))
        }
    }

    /// Changes a live setting if its value is `old`, and returns whether it did. Nil stands for the default.
    package func replace(_ old: String?, by new: String?, of key: String, in scope: ConfigScope, reason: String)
        async throws -> Bool
    {
        let center = try await connect().history.center(for: key, in: scope)
        guard let entry = center.entry(for: key), entry.storedText == old else { return false }
        try await center.store(
            new, of: entry.key, expecting: entry.revision, note: SignedNote(reason: reason, author: author))
        return true
    }

    private func connect() throws -> (history: LiveSettingsHistory, access: ConfigAccess) {
        guard let history else { throw Problem.notFound("This console has no config center.") }
        return (history, history.config.administrator(author))
    }
}
