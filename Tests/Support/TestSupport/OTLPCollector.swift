import Foundation

/// The collector of Tests/Services/Peers/OTLP, which decodes with OpenTelemetry's own messages.
public struct OTLPCollector: Sendable {
    /// A span, a log line, a series, or an attempt to send some.
    public struct Record: Decodable, Sendable {
        public let signal, service, name: String
        public let attributes: [String: String]
        public let resource: [String: String]?
        public let trace, span, parent, error: String?
        /// The kind of a span, or the severity of a log line.
        public let kind: Int?
        /// The value of a series, or the time of an attempt in seconds.
        public let value: Double?
    }

    public let httpURL, grpcURL: String
    private let file: String

    public static func program(_ arguments: [String]) -> ForeignProgram {
        .python("collector.py", arguments, packages: "otlp", in: "Services/Peers/OTLP")
    }

    /// - Parameter answers: the responses to the first requests with spans; the script lists the choices.
    public static func with(answers: [String] = [], _ body: (OTLPCollector) async throws -> Void) async throws {
        let folder = try TemporaryDirectory()
        try await program([folder.url.path] + answers).serving(ports: 2) { ports in
            let urls = ports.map { "http://127.0.0.1:\($0)" }
            try await body(OTLPCollector(httpURL: urls[0], grpcURL: urls[1], file: folder.file("received")))
        }
        withExtendedLifetime(folder) {}
    }

    /// All that it has received, a line of JSON for each.
    public var text: String { (try? String(contentsOfFile: file, encoding: .utf8)) ?? "" }

    /// - Parameter signal: `traces`, `logs`, `metrics`, or `attempt of traces`.
    public func received(_ signal: String) -> [Record] {
        let (start, decoder) = (Array("{\"signal\": \"\(signal)\"".utf8), JSONDecoder())
        return (FileManager.default.contents(atPath: file) ?? Data()).split(separator: 10)
            .filter { $0.starts(with: start) }.compactMap { try? decoder.decode(Record.self, from: $0) }
    }
}
