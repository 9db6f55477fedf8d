import ApusConsole
import ApusText
import ArgumentParser
import Foundation
import Logging

struct LogsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Print or follow the logs of all services.",
        discussion: """
            With -f it waits for more until Ctrl-C, also over a restart of the console.

            Exit status: 1 if the console does not answer at the start; 64 for an invalid flag.

            Examples:
              apus logs -f --service order
              apus logs --level error --since 1h --format csv > errors.csv
            """)

    @Flag(name: .shortAndLong, help: "Go on with the lines that arrive.") var follow = false
    @Option(help: ArgumentHelp("Lines of this service.", valueName: "name")) var service: String?
    @Option(help: "Lines of this level and above, such as warning.") var level: String?
    @Option(help: ArgumentHelp("Lines of this trace.", valueName: "id")) var trace: String?
    @Option(help: ArgumentHelp("Lines with these words in message or attributes.", valueName: "words"))
    var text: String?
    @Option(help: ArgumentHelp("Lines no older than this.", valueName: "duration")) var since: String?
    @Option(name: [.long, .customShort("n")], help: "How many of the latest lines to begin with.") var limit = 100
    @OptionGroup var access: ConsoleAccessOptions

    func validate() throws {
        _ = try trace.map { try TraceCommand.traceID($0) }
        _ = try since.map { try ConsoleAccessOptions.duration($0, flag: "--since") }
        _ = try level.map { try Self.level($0, flag: "--level") }
        guard (0...10_000).contains(limit) else { throw ValidationError("--limit: use 0 to 10000") }
    }

    func run() async throws {
        let fields: [String: String?] = [
            "service": service, "level": try level.map { try Self.level($0, flag: "--level").rawValue },
            "trace": try trace.map { try TraceCommand.traceID($0) }, "text": text, "since": since, "limit": "\(limit)",
        ]
        try await access.client().logs(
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
