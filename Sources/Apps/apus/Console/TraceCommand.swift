import ApusConsole
import ArgumentParser

struct TraceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "trace", abstract: "Search for traces, or show one with its logs.",
        discussion: """
            Without an ID it lists the latest spans that match, each with the ID of its trace.

            Exit status: 1 if the console does not answer or does not have the trace; 64 for an invalid flag.

            Examples:
              apus trace --service order --slower-than 500ms
              apus trace --text ORDER-ID
              apus trace 4bf92f3577b34da6a3ce929d0e0e4736
            """)

    @Argument(help: "32 hexadecimal digits; also the urn:trace:… of an error's answer, or a traceparent.") var id:
        String?
    @Flag(name: .shortAndLong, help: "Show the attributes of each span.") var attributes = false
    @Option(help: ArgumentHelp("Spans of this service.", valueName: "name")) var service: String?
    @Option(help: "Spans of this name, such as 'POST /orders'.") var name: String?
    @Flag(help: "Spans that failed.") var failed = false
    @Option(help: ArgumentHelp("Spans that took longer.", valueName: "duration")) var slowerThan: String?
    @Option(help: ArgumentHelp("Spans with these words in name, error or attributes.", valueName: "words"))
    var text: String?
    @Option(help: ArgumentHelp("Spans no older than this.", valueName: "duration")) var since: String?
    @Option(name: [.long, .customShort("n")], help: "How many spans to list.") var limit = 20
    @OptionGroup var access: ConsoleAccessOptions

    private var search: [String: String?] {
        [
            "service": service, "name": name, "failed": failed ? "true" : nil, "slowerThan": slowerThan, "text": text,
            "since": since,
        ]
    }

    func validate() throws {
        _ = try id.map { try Self.traceID($0) }
        _ = try slowerThan.map { try ConsoleAccessOptions.duration($0, flag: "--slower-than") }
        _ = try since.map { try ConsoleAccessOptions.duration($0, flag: "--since") }
        guard (1...10_000).contains(limit) else { throw ValidationError("--limit: use 1 to 10000") }
        guard id == nil || search.values.allSatisfy({ $0 == nil }) else {
            throw ValidationError("give either the ID of a trace, or flags to search by")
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
        let words = text.split { !$0.isLetter && !$0.isNumber }
        guard let id = words.first(where: { $0.utf8.count == 32 && $0.allSatisfy(\.isHexDigit) }) else {
            throw ValidationError(
                "'\(text)' is not the ID of a trace, which has 32 hexadecimal digits; see apus trace --text")
        }
        return String(id)
    }
}
