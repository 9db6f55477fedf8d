import ApusCoordination
import ApusPostgresBroker
import ApusPrimitives
import ApusStorage
import Foundation

/// The message logs and the embedded store in a data directory, or in a backup, which has the same form.
struct LocalEngines: Sendable {
    let layout: DataLayout
    let directory: URL
    let logger: Logger

    /// The paths of the logs within the directory, whatever their instances and components are.
    var logs: [String] { EventLog.instanceIDs(in: directory).map { "\(DataDirectory.messages)/\($0)" } }

    func isWritable(_ part: String) -> Bool {
        [directory, directory.appending(path: part)].allSatisfy { access($0.path, W_OK) == 0 }
    }

    /// Carries a log or the store into PostgreSQL, and then removes it if it is writable.
    ///
    /// - Parameter fromCopy: whether to read a copy, which works while a process uses the part.
    /// - Returns: false if a process uses the part.
    @discardableResult
    func carry(_ part: String, into engines: PostgresEngines, fromCopy: Bool = false) async throws -> Bool {
        guard part == DataDirectory.registry else {
            return try await carry(part, to: "PostgreSQL", fromCopy: fromCopy, accepting: engines.accept(_:for:))
        }
        return try await open(part, for: "PostgreSQL", fromCopy: fromCopy) { path, remove in
            let store = try EmbeddedStore(directory: path, logger: logger)
            try await closing(store.close) {
                try await engines.accept(StoreContents(of: store, isLasting: Revocations.isEntry))
                try remove()
            }
        }
    }

    /// Carries a log like `carry(_:into:fromCopy:)`, to a target that messages call `name`.
    @discardableResult
    func carry(_ part: String, to name: String, fromCopy: Bool = false, accepting accept: BacklogVisitor) async throws
        -> Bool
    {
        try await open(part, for: name, fromCopy: fromCopy) { path, remove in
            let log = try EmbeddedBroker(directory: path, logger: logger)
            try await closing(log.close) {
                try await log.export(accept)
                try remove()
            }
        }
    }

    /// Calls `carry` with the path of a part or of its copy, and with the function that removes the part.
    private func open(
        _ part: String, for target: String, fromCopy: Bool, _ carry: (String, () throws -> Void) async throws -> Void
    ) async throws -> Bool {
        let original: URL = directory.appending(path: part)
        let isOwn: Bool = !fromCopy && isWritable(part)
        let parent: URL = isWritable(".") ? directory : FileManager.default.temporaryDirectory
        let scratch: URL = parent.appending(path: ".carried-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: scratch) }
        // The part is still locked, and disappears in one step, so that no process finds half of it.
        func remove() throws {
            guard isOwn else { return }
            try DataRecord(layout, in: directory).record.forget([part]) { () throws(DiskError) in
                try DiskFolder(path: directory.path).move(part, to: scratch.lastPathComponent)
            }
            logger.notice("carried into \(target), and removed", metadata: ["directory": "\(original.path)"])
        }
        do {
            guard try !DirectoryMirror.files(in: original).isEmpty else { return true }
            var mirror = DirectoryMirror(part, from: directory, to: scratch)
            if !isOwn { try mirror.synchronize() }
            try await carry(isOwn ? original.path : scratch.appending(path: part).path, remove)
            return true
        } catch {
            if (error as? MessagingError)?.code == .locked || (error as? CoordinationError)?.code == .locked {
                return false
            }
            throw AppError("cannot carry \(original.path) into \(target): \(ErrorText.describe(error))", cause: error)
        }
    }

    /// Adds the events of PostgreSQL to the log of each subscriber's first instance, and its keys to the store.
    func add(_ engines: PostgresEngines, from snapshot: any SQLDatabase) async throws {
        var opened: [URL: EmbeddedBroker] = [:]
        try await closing({ for log in opened.values { await log.close() } }) {
            try await engines.broker.export(from: snapshot) { messages, group in
                let url: URL = EventLog.url(of: ComponentInstance(group.subscription.group.name).id, in: directory)
                if opened[url] == nil { opened[url] = try EmbeddedBroker(directory: url.path, logger: logger) }
                try await opened[url]?.accept(messages, for: group)
            }
        }
        guard let contents = try await engines.contents() else { return }
        let path: String = directory.appending(path: DataDirectory.registry).path
        let store = try EmbeddedStore(directory: path, logger: logger)
        try await closing(store.close) {
            try await contents.merge(into: store, leaseSeconds: Revocations.leaseSeconds(for: contents))
        }
        try contents.advanceStore(in: path)
    }
}
