import ApusPrimitives
import ApusStorage
public import Foundation

extension DataLayout {
    /// Renaming a table needs a lock, which can deadlock with a reader.
    private static let maxMoveAttempts: Int = 3

    /// Moves the databases one after the other. Running components pause their writes, and continue at the target.
    ///
    /// After an error or an interruption the application keeps working, and the same call completes the move.
    /// Partitions with a location of their own stay there. A move is rejected during a resharding.
    ///
    /// - Parameters:
    ///   - target: an empty location, or one that this data has left.
    ///   - keys: the directory of the key files. Nil means that of `source`.
    ///   - report: receives lines for the operator as the move proceeds.
    /// - Throws: `AppError`, `SQLError`, or an error about a file.
    public func move(from source: DataLocation, to target: DataLocation, keys: URL? = nil, report: (String) -> Void)
        async throws
    {
        try await move(from: source, to: target, keys: keys, engines: nil, report: report)
    }

    /// - Parameter settings: those of an `App`, whose events and settings move too.
    func move(
        from source: DataLocation, to target: DataLocation, keys: URL?, engines settings: DataSettings?,
        report: (String) -> Void
    ) async throws {
        let sources = try await DatabaseSet(self, startingAt: source, includesRemote: false)
        defer { sources.close() }
        try await checkIsNotResharding(sources)
        var keys = keys
        if case .directory(let directory) = source {
            keys = keys ?? directory
            try await DataRecord(self, in: directory).checkAll(sources)
        }
        if case .directory(let directory) = target {
            if try await sources.all.first(where: \.isOnServer)?.hasPooledClients(onOtherHosts: true) == true {
                throw AppError(
                    "the \(terms.deployment) runs on another host, which cannot reach \(target); stop it there first")
            }
            try DataDirectory(self, at: directory, setting: "--to")
        }
        let targets = try await DatabaseSet(like: sources, at: target)
        defer { targets.close() }
        var moves: [DatabaseMove] = []
        for (source, target) in zip(sources.all, targets.all) {
            if let move = try await DatabaseMove(from: source, to: target, keys: keys) { moves.append(move) }
        }
        try await sources.omissions().forEach(report)
        // The catalog moves last, so that a partition that is added meanwhile is still found beside it.
        moves = moves.filter { !$0.source.hasCatalog } + moves.filter(\.source.hasCatalog)
        let engines: EngineMove? = settings.map { EngineMove(self, at: target, like: $0) }
        if let origin = moves.last?.source.location { try await engines?.announce(from: origin) }
        for move in moves { try await move.announce() }
        for move in moves { try await run(move, of: sources).forEach(report) }
        if case .directory(let directory) = target { try ServerNote(.database, of: self, in: directory).remove() }
        report("The data of all services is in \(targets.all.first?.location ?? target).")
        for member in sources.partitions?.catalog.members ?? [] where member.address != nil {
            report("Partition \(member.number) stays in \(try member.location(first: target)).")
        }
        if try await engines?.finish(from: source) == false {
            return report(
                "The running processes keep their events and settings. Stop them all, and then run this command again, "
                    + "or start them on the new location with the same \(terms.dataSetting) if they have one.")
        }

        guard case .directory(let directory) = target else { return }
        let files: [String] = schemas.filter(\.hasKey).map { "\($0.name).key" } + ["\(DataDirectory.registry)/"]
        guard !DiskFolder(path: directory.path).has(files[0]) else { return }
        let list = (files + ["\(DataDirectory.messages)/"]).joined(separator: ", ")
        report(
            "Before you start \(application) there, copy \(list) (without the files named \(Installation.markerName)) "
                + "from its old data \(terms.directory).")
    }

    /// A copy lacks the triggers by which a resharding learns of changes.
    private func checkIsNotResharding(_ sources: DatabaseSet) async throws {
        guard let known = sources.partitions else { return }
        let current = try await known.current()
        guard !current.isResharding, current.members == known.catalog.members else {
            throw AppError("a resharding is in progress; wait for its end with `\(application) reshard`")
        }
    }

    /// Returns the lines for the operator.
    private func run(_ move: DatabaseMove, of sources: DatabaseSet, attempt: Int = 1) async throws -> [String] {
        let name = move.source.schema.storedName
        do {
            let began = ContinuousClock.now
            let (rows, notes) = try await move.run { try await checkIsNotResharding(sources) }
            let pause = String(format: "%.2f", began.duration(to: .now) / .seconds(1))
            let width = sources.all.map(\.schema.storedName.utf16.count).max() ?? 0
            let label = name.padding(toLength: width, withPad: " ", startingAt: 0)
            return ["\(label)  \(rows) rows copied and verified; writes paused for \(pause) s"] + notes
        } catch let error as SQLError where error.code == .conflict && attempt < Self.maxMoveAttempts {
            return try await run(move, of: sources, attempt: attempt + 1)
        } catch {
            throw AppError(
                "\(name): \(ErrorText.describe(error)); nothing is lost, and the same command continues the move",
                cause: error)
        }
    }
}
