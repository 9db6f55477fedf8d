import ApusConfig
import ApusCoordination
import ApusHosting
import ApusRPC
import ApusResilience
import Logging
import TestSupport
import Testing

@testable import ApusDialects

/// A server of the compatibility APIs on the loopback interface, with an in-memory store and the directory of a native
/// service.
struct DialectBench: DialectClient {
    static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let store: EmbeddedStore
    let server: DialectServer
    let directory: ServiceDirectory
    let port: Int
    /// Drives the long polls for settings, and nothing else.
    let pollTime: ManualTime

    var catalog: ServiceCatalog { server.context.catalog }

    /// - Parameters:
    ///   - time: drives leases and health checks; nil for the real clock, with leases that never expire.
    ///   - shared: the store of another bench, for a second server.
    static func run(
        time: ManualTime? = nil, sharing shared: EmbeddedStore? = nil, logger: Logger = logger,
        configure: (inout DialectSettings) -> Void = { _ in }, _ body: (DialectBench) async throws -> Void
    ) async throws {
        var settings = DialectSettings()
        settings.dnsClients = ["0.0.0.0/0", "::/0"]
        configure(&settings)
        settings.allowsAnonymousCallers = settings.registryTokens == nil
        let store = shared ?? EmbeddedStore(time: (time ?? ManualTime()).source, logger: logger)
        let time = time?.source ?? .continuous
        let (pollTime, keyring) = (ManualTime(), try ConfigKeyring(keys: [ConfigKeyring.newKey()]))
        let config = ConfigManager(store: store, keyring: keyring, time: pollTime.source, logger: logger)
        try await config.refresh()
        let server = DialectServer(store: store, config: config, settings: settings, time: time, logger: logger)
        let directory = ServiceDirectory(store: store, logger: logger)
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            if shared == nil { group.addTask { try await store.run() } }
            group.addTask { try await server.run() }
            group.addTask { try await directory.run() }
            let bench = DialectBench(
                store: store, server: server, directory: directory, port: try await server.boundAddress.port,
                pollTime: pollTime)
            try await directory.waitUntilReady()
            try await eventually {
                bench.catalog.registrations(of: DialectServer.serviceName).contains { $0.instance.port == bench.port }
            }
            try await body(bench)
        }
    }
}

/// Sends requests to a loopback port.
protocol DialectClient: Sendable {
    var port: Int { get }
}

extension DialectClient {
    var url: String { "http://127.0.0.1:\(port)" }

    @discardableResult
    func send(_ method: String, _ target: String, body: String = "", headers: [String: String] = [:]) async throws
        -> RawResponse
    {
        let head = "\(method) \(target) HTTP/1.1\r\nHost: 127.0.0.1:\(port)\r\nContent-Length: \(body.utf8.count)\r\n"
        let fields = headers.map { "\($0): \($1)\r\n" }.sorted().joined()
        return try await RawConnection.exchange(head + fields + "\r\n" + body, port: port, within: .seconds(120))
    }

    /// Sends a GET that must succeed, and returns its body.
    func json(_ target: String) async throws -> JSONValue {
        let response = try await send("GET", target, headers: ["Accept": "application/json"])
        try #require(response.status == 200, "\(target): \(response)")
        return try JSONValue(parsing: response.body)
    }
}
