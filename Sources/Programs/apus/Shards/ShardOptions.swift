import ApusPostgres
import ApusSQL
import ApusSharding
import ArgumentParser
import Foundation

struct ShardOptions: ParsableArguments {
    @Option(
        name: .customLong("shard"),
        help: ArgumentHelp(
            "A shard and its SQLite file or postgres:// URL, with #schema if it has one; repeat it for each.",
            discussion: "Environment: APUS_SHARDS, separated by spaces or lines, which other users cannot see.",
            valueName: "name=place"))
    var given: [String] = []

    /// - Throws: `ValidationError`, which never quotes a location: it may hold a password.
    func locations() throws -> [(name: String, location: String)] {
        let listed = ProcessInfo.processInfo.environment["APUS_SHARDS"]?.split(whereSeparator: \.isWhitespace) ?? []
        let texts = given.isEmpty ? listed.map(String.init) : given
        guard !texts.isEmpty else {
            throw ValidationError("name each shard with --shard NAME=PLACE, or in APUS_SHARDS")
        }
        return try texts.enumerated().map { index, text in
            guard let parts = text.wholeMatch(of: /([^=:\/@]+)=(.+)/) else {
                throw ValidationError("--shard: number \(index + 1) is not NAME=PLACE")
            }
            return (String(parts.1), String(parts.2))
        }
    }

    func opener() throws -> ShardedDatabase.Open {
        let all = try locations()
        return { name in
            guard let location = all.first(where: { $0.name == name })?.location else {
                throw SQLError(.cannotOpen, "the location of shard \(name) is missing; give --shard \(name)=PLACE")
            }
            guard location.contains(/:\/\/|@/) else {
                // A mistyped path must not become a new, empty database.
                guard FileManager.default.fileExists(atPath: location) else {
                    throw SQLError(.cannotOpen, "shard \(name): there is no file \(location)")
                }
                return try SQLiteDatabase(path: location)
            }
            let parts = location.wholeMatch(of: /(.*)#(\w+)/)
            var settings = PostgresDatabase.Settings()
            (settings.schema, settings.maxConnections) = (parts.map { String($0.2) }, 2)
            return try await PostgresDatabase(
                PostgresAddress(parts.map { String($0.1) } ?? location), settings: settings)
        }
    }

    func open() async throws -> ShardedDatabase { try await ShardedDatabase(locations().map(\.name), open: opener()) }
}

/// Slots as people write them: `3,10-19`.
struct SlotList: ExpressibleByArgument, CustomStringConvertible {
    let slots: [Int]

    /// - Parameter slots: ascending.
    init(_ slots: [Int]) { self.slots = slots }

    init?(argument: String) {
        var slots: [Int] = []
        for part in argument.split(separator: ",", omittingEmptySubsequences: false) {
            guard let ends = part.wholeMatch(of: /\s*([0-9]{1,4})(?:-([0-9]{1,4}))?\s*/), let first = Int(ends.1),
                let last = Int(ends.2 ?? ends.1), first <= last
            else { return nil }
            slots += first...last
        }
        self.slots = slots
    }

    var description: String {
        var runs: [ClosedRange<Int>] = []
        for slot in slots {
            if let last = runs.last, last.upperBound + 1 == slot {
                runs[runs.count - 1] = last.lowerBound...slot
            } else {
                runs.append(slot...slot)
            }
        }
        return runs.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }.joined(
            separator: ",")
    }
}
