import ApusPostgres
import ApusSQL
import Foundation

/// Runs generated transactions on PostgreSQL, and checks their history.
///
///     transaction-history run URL SEED PROCESS WAVES    prints a report of each call; PROCESS is 0 or 1
///     transaction-history check URL SEED                reads the reports of both, and fails unless they are serializable
@main
struct TransactionHistory {
    static func main() async throws {
        let arguments: [String] = CommandLine.arguments
        let numbers: [Int] = arguments.dropFirst(4).compactMap { Int($0) }
        let seed: UInt64 = UInt64(arguments[3]) ?? 0
        var settings = PostgresDatabase.Settings()
        settings.schema = "history_\(seed)"
        settings.writesTakeTurns = true
        settings.allWritersTakeTurns = true
        settings.maxConnections = 4
        settings.connections = PostgresConnections(limit: 6)
        let database = try await PostgresDatabase(PostgresAddress(arguments[2]), settings: settings)
        defer { database.close() }

        if arguments[1] == "run" {
            let workload = Workload(on: database, seed: seed, process: numbers[0])
            for report in try await workload.run(waves: numbers[1]) { print(try report.json) }
            return
        }
        var reports: [Report] = []
        while let line = readLine() { reports.append(try Report(json: line)) }
        do {
            print(try await History(of: database, reports: reports).check())
        } catch let violation as History.Violation {
            print(violation)
            exit(1)
        }
    }
}
