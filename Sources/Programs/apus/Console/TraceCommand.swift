import ApusConsole
import ApusObservability
import ArgumentParser

struct TraceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "trace", abstract: "Search for traces, or show one with its logs.",
        discussion: """
            Without an ID, it lists the latest matching spans with their trace IDs. Times are printed in UTC.

            Exit status: 1 if the console does not respond or does not have the trace; 64 for an invalid flag.

            Examples:
              apus trace --service order --slower-than 500ms
              apus trace --text ORDER-ID
              apus trace --text customer.id=42
              apus trace --failed --since '2026-01-31 14:00' --until '2026-01-31 14:30'
              apus trace 4bf92f3577b34da6a3ce929d0e0e4736
            """)

    @Argument(help: "A trace ID of up to 32 digits, a traceparent header, or the urn:trace:… of an error response.")
    var id: String?
    @Flag(name: .shortAndLong, help: "Show span attributes and resource attributes.") var attributes = false
    @Option(help: ArgumentHelp("Only spans of this service.", valueName: "name")) var service: String?
    @Option(help: "Only spans with this name, such as 'POST /orders'.") var name: String?
    @Flag(help: "Only failed spans.") var failed = false
    @Option(help: ArgumentHelp("Only spans with a longer duration.", valueName: "duration")) var slowerThan: String?
    @Option(help: ArgumentHelp("Only spans with these words in their name, error or attributes.", valueName: "words"))
    var text: String?
    @OptionGroup var range: TimeRangeOptions
    @Option(name: [.long, .customShort("n")], help: "The maximum number of spans.") var limit = 20
    @OptionGroup var access: ConsoleAccessOptions

    private var search: [String: String?] {
        [
            "service": service, "name": name, "failed": failed ? "true" : nil, "slowerThan": slowerThan, "text": text,
            "since": range.since, "until": range.until,
        ]
    }

    func validate() throws {
        _ = try id.map { try Self.traceID($0) }
        _ = try slowerThan.map { try ConsoleAccessOptions.duration($0, flag: "--slower-than") }
        guard (1...10_000).contains(limit) else { throw ValidationError("--limit: use 1 to 10000") }
        guard id == nil || search.values.allSatisfy({ $0 == nil }) else {
            throw ValidationError("give either a trace ID or search flags")
        }
    }

    func run() async throws {
        let (client, format) = (try access.client(), access.format)
        if let id {
            try ConsoleAccessOptions.print(
                await client.trace(Self.traceID(id), showsAttributes: attributes, format: format))
        } else {
            try ConsoleAccessOptions.print(
                await client.spans(search.merging(["limit": "\(limit)"]) { $1 }, format: format))
        }
    }

    static func traceID(_ text: String) throws -> String {
        if let id = TraceContext.TraceID(shortened: text) { return id.description }
        let words = text.split { !$0.isLetter && !$0.isNumber }
        guard let id = words.first(where: { $0.utf8.count == 32 && $0.allSatisfy(\.isHexDigit) }) else {
            throw ValidationError(
                "'\(text)' is not a trace ID, which has up to 32 hexadecimal digits; see apus trace --text")
        }
        return String(id)
    }
}
