import ApusHTTP
import ApusHosting
import Hummingbird

/// The `ServiceHost` of Benchmarks/Traffic/gateway/run.py. It responds with a greeting, and records its metrics.
@main
enum HelloBenchmark {
    static func main() async throws {
        let words: [String] = CommandLine.arguments
        guard words.count >= 2, let port = Int(words[1]) else { return print("usage: hello-benchmark PORT [PEM_FILE]") }
        var settings = HostSettings()
        settings.port = port
        settings.tls = words.dropFirst(2).first.map { ServerTLS(chainFile: $0, keyFile: $0) }
        settings.requestsOnEventLoop = true
        settings.maxConnections = 20_000
        try await ServiceHost("hello", settings: settings) { $0.get("/") { _, _ in "Hello" } }.run()
    }
}
