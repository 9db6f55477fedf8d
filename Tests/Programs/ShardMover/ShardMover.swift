import ApusPostgres
import ApusSQL
import ApusSharding
import Foundation

/// usage: shard-mover PLACE SHARD…; spreads the slots over them, and prints a line for each. Tests kill it.
///
/// The place is a folder with a file for each shard, or the URL of a database with a schema for each.
@main
struct ShardMover {
    static func main() async throws {
        let (place, names) = (CommandLine.arguments[1], Array(CommandLine.arguments.dropFirst(2)))
        let shards = try await ShardedDatabase(names) { name in
            guard place.hasPrefix("postgres") else { return try SQLiteDatabase(path: "\(place)/\(name).db") }
            var settings = PostgresDatabase.Settings()
            settings.schema = name
            return try await PostgresDatabase(PostgresAddress(place), settings: settings)
        }
        let progress = try await shards.spread(over: names) { _ in FileHandle.standardOutput.write(Data("moved\n".utf8))
        }
        print("done: \(progress)")
    }
}
