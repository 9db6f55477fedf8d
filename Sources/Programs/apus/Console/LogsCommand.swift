import ApusConsole
import ApusText
import ArgumentParser
import Foundation
import Logging

struct LogsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Print or follow the logs of all services.",
        discussion: """
            Times are printed in UTC. In the text format, stack traces and further lines of a message follow it after \
            a bar; JSON and CSV have one line for each record. --follow survives a restart of the console.

            Exit status: 1 if the console does not respond at startup; 64 for an invalid flag.

            Examples:
              apus logs -f --service order
              apus logs --level error --since 1h --format csv > errors.csv
              apus logs --since 2026-01-31T15:00+01:00 --until 2026-01-31T15:30+01:00
            """)

    @Flag(name: .shortAndLong, help: "Print new lines until Ctrl-C.") var follow = false
    @Option(help: ArgumentHelp("Only lines of this service.", valueName: "name")) var service: String?
    @Option(help: "Only lines of this level and above, such as warning.") var level: String?
    @Option(help: ArgumentHelp("Only lines of this trace.", valueName: "id")) var trace: String?
    @Option(help: ArgumentHelp("Only lines with these words in their message or attributes.", valueName: "words"))
    var text: String?
    @OptionGroup var range: TimeRangeOptions
    @Flag(help: "Show resource attributes, such as service.version.") var resource: Bool = false
    @Option(name: [.long, .customShort("n")], help: "The number of latest lines to print.") var limit = 100
    @OptionGroup var access: ConsoleAccessOptions

    func validate() throws {
        _ = try trace.map { try TraceCommand.traceID($0) }
        guard !follow || range.until == nil else { throw ValidationError("--until cannot be combined with --follow") }
        _ = try level.map { try Self.level($0, flag: "--level") }
        guard (0...10_000).contains(limit) else { throw ValidationError("--limit: use 0 to 10000") }
    }

    func run() async throws {
        let fields: [String: String?] = [
            "service": service, "level": try level.map { try Self.level($0, flag: "--level").rawValue },
            "trace": try trace.map { try TraceCommand.traceID($0) }, "text": text, "since": range.since,
            "until": range.until, "limit": "\(limit)",
        ]
        var client: ConsoleClient = try access.client()
        client.showsResource = resource
        try await client.logs(
            fields, follows: follow, format: access.format, print: ConsoleAccessOptions.print,
            remark: { StandardStream.error.print("apus logs: \($0)") })
    }

    static func level(_ text: String, flag: String) throws -> Logger.Level {
        guard let level = Logger.Level(rawValue: text.lowercased() == "warn" ? "warning" : text.lowercased()) else {
            let levels = Logger.Level.allCases.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("\(flag): '\(text)' is not a log level; use one of \(levels)")
        }
        return level
    }
}
