import ApusCoordination
import ApusPostgres
import ApusPostgresBroker
import ApusStorage
import Foundation

/// Brings the events and settings to the location of a move.
///
/// Running processes follow their databases, but keep their store and broker. So the location records where those are, and they
/// come once no process uses them: at the end of the move, or at the first start at this location.
struct EngineMove {
    private static let fileName: String = "engines.origin"

    private let layout: DataLayout
    private var settings: DataSettings
    private let logger: Logger

    init(_ layout: DataLayout, at location: DataLocation, like settings: DataSettings, logger: Logger = .silent) {
        self.layout = layout
        self.settings = settings
        self.logger = logger
        self.settings.database = nil
        switch location {
        case .directory(let url): self.settings.directory = url
        case .server(let address, _): self.settings.database = address
        }
    }

    /// Calls `body` with the engines at this location if it is a server that has them.
    @discardableResult
    func withEngines<T>(creates: Bool = false, _ body: (PostgresEngines) async throws -> T) async throws -> T? {
        let engines: PostgresEngines? =
            creates && settings.database != nil
            ? try await .open(layout, settings: settings, logger: logger)
            : try await .existing(layout, settings: settings, logger: logger)
        guard let engines else { return nil }
        defer { engines.close() }
        return try await body(engines)
    }

    /// Returns the server whose engines work for the data at this location, or nil.
    func server() async throws -> DataLocation? {
        if let origin = try await origin() { return try DataLocation(origin, from: "the origin of the move") }
        return try await withEngines({ try await $0.value(of: .moved) == nil }) == true ? settings.location : nil
    }

    /// Records where the engines are, before the first database arrives from `source`.
    func announce(from source: DataLocation) async throws {
        let pending: DataLocation? = try await at(source).origin().map {
            try DataLocation($0, from: "the origin of the move")
        }
        try await withEngines { engines in
            // An earlier move may have left the schema behind.
            guard try await engines.value(of: .moved) != nil else { return }
            // If that move was interrupted before it had taken everything, this is the only copy.
            guard pending?.description != settings.location.description else {
                return try await engines.set(.moved, to: nil)
            }
            try await engines.database.execute("DROP SCHEMA \(raw: layout.enginesSchema) CASCADE")
        }
        if let server = try await at(source).server() { try await setOrigin(server.secretText) }
    }

    /// Brings what it can after the databases have arrived, and returns whether that was everything.
    func finish(from source: DataLocation) async throws -> Bool {
        if source.description != settings.location.description { try await at(source).setOrigin(nil) }
        var isComplete: Bool = try await complete(leaseSeconds: ServiceRegistry.defaultLeaseTTLSeconds)
        guard case .directory(let directory) = source else { return isComplete }
        let local = LocalEngines(layout: layout, directory: directory, logger: logger)
        try await withEngines(creates: true) { engines in
            for part in [DataDirectory.registry] + local.logs where try await !local.carry(part, into: engines) {
                try await local.carry(part, into: engines, fromCopy: true)
                isComplete = false
            }
        }
        return isComplete
    }

    /// Completes a move before a process starts at this location.
    func completeOrThrow(leaseSeconds: Int64) async throws {
        guard try await !complete(leaseSeconds: leaseSeconds) else { return }
        throw AppError(
            "processes that ran during the move still use the store and broker at its origin; stop them first")
    }

    /// Takes the events and settings from the recorded origin, and returns false if a process still uses them there.
    private func complete(leaseSeconds: Int64) async throws -> Bool {
        guard let origin = try await origin() else { return true }
        let isDone: Bool? = try await at(DataLocation(origin, from: "the origin of the move")).withEngines { source in
            // The data has come back to engines that it never left.
            if try await source.value(of: .origin) == origin { return true }
            guard try await source.waitUntilUnused(leaseSeconds: leaseSeconds, countsConsumers: true) else {
                return false
            }
            try await source.set(.moved, to: settings.location.description)
            try await take(from: source)
            return true
        }
        if isDone != false { try await setOrigin(nil) }
        return isDone != false
    }

    private func take(from source: PostgresEngines) async throws {
        guard settings.database == nil else {
            try await withEngines { target in
                try await source.broker.export(from: source.database, target.accept(_:for:))
                if let contents = try await source.contents() { try await target.accept(contents) }
            }
            return
        }
        // The receipts at the source show which events of earlier logs here it has already received.
        let local = LocalEngines(layout: layout, directory: settings.directory, logger: logger)
        for log in local.logs { try await local.carry(log, into: source) }
        try await local.add(source, from: source.database)
    }

    private func at(_ location: DataLocation) -> EngineMove {
        EngineMove(layout, at: location, like: settings, logger: logger)
    }

    private func origin() async throws -> String? {
        guard settings.database == nil else { return try await withEngines { try await $0.value(of: .origin) } ?? nil }
        return try DiskFolder(path: settings.directory.path).contents(of: Self.fileName)
            .map { String(decoding: $0, as: UTF8.self) }
    }

    private func setOrigin(_ url: String?) async throws {
        try await withEngines(creates: url != nil) { try await $0.set(.origin, to: url) }
        let directory = DiskFolder(path: settings.directory.path)
        guard settings.database == nil, url != nil || directory.has(Self.fileName) else { return }
        if let url {
            try directory.replace(Self.fileName, with: Array(url.utf8))
        } else {
            try directory.remove(Self.fileName)
        }
    }
}

extension Logger {
    /// The logger of commands, which report by themselves.
    static var silent: Logger { Logger(label: "apus") { _ in SwiftLogNoOpLogHandler() } }
}
