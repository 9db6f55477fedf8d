import ApusPostgres
import ApusSQL
import ApusSharding
import Foundation

/// usage: shard-mover LOCATION SHARD…; spreads the slots over the shards, and prints a line for each. Tests kill it.
///
/// The location is a directory with a file for each shard, or the URL of a database with a schema for each.
@main
struct ShardMover {
    static func main() async throws {
        let (location, names) = (CommandLine.arguments[1], Array(CommandLine.arguments.dropFirst(2)))
        let shards = try await ShardedDatabase(names) { name in
            guard location.hasPrefix("postgres") else { return try SQLiteDatabase(path: "\(location)/\(name).db") }
            var settings = PostgresDatabase.Settings()
            settings.schema = name
            return try await PostgresDatabase(PostgresAddress(location), settings: settings)
        }
        let progress = try await shards.spread(over: names) { _ in FileHandle.standardOutput.write(Data("moved\n".utf8))
        }
        print("done: \(progress)")
    }
}
