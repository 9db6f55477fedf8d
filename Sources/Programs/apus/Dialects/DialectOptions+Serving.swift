import ApusConfig
import ApusConfigBus
import ApusConsole
import ApusCoordination
import ApusDialects
import ApusHosting
import ApusRabbitMQ
import ApusText
import Logging
import ServiceLifecycle

extension DialectOptions {
    /// Returns the services in the order in which they start.
    ///
    /// - Parameters:
    ///   - connection: how to reach the store.
    ///   - onKeyReload: called when a reload has accepted the key file.
    func services(connection: GlobalOptions, logger: Logger, onKeyReload: @escaping @Sendable () throws -> Void = {})
        async throws -> [any Service]
    {
        let keys = try keyFile.map { try ConfigKeyring.reloadable(file: $0, onReload: onKeyReload) }
        let tokens: ReloadHandler? = tokenFile.map { file in
            ReloadHandler("registry tokens") { [current = server?.registryTokens] in
                current?.replace(with: try RegistryTokens(file: file))
            }
        }
        let broker = try busURL.map { try RabbitMQBroker(url: $0, logger: logger) }
        let store: any CoordinationStore & Service = try await connection.serverStore(logger: logger)
        let config = ConfigManager(store: store, keyring: keys?.keyring, logger: logger)
        let dialects = server.map { DialectServer(store: store, config: config, settings: $0, logger: logger) }
        var pages = self.console
        pages?.consulLocks = { try await store.consulLocks() }
        let console = pages.map { ConsoleServer(store: store, config: config, settings: $0, logger: logger) }
        let relay = broker.map { ConfigBusRelay(config, broker: $0, logger: logger) }
        let printer = AddressPrinter {
            var lines: String = ""
            if let address = try await dialects?.boundAddress { lines += "dialects \(address.url)\n" }
            if let port = try await dialects?.boundDNSPort { lines += "dns \(port)\n" }
            if let address = try await console?.boundAddress { lines += "console \(address.url)\n" }
            return lines
        }
        let all: [(any Service)?] = [keys?.handler, tokens, store, config, broker, relay, dialects, console, printer]
        return all.compactMap(\.self)
    }
}

/// Prints the addresses once all of them listen, for scripts that ask for port 0.
struct AddressPrinter: Service {
    let lines: @Sendable () async throws -> String

    func run() async throws {
        if let text = try? await cancelWhenGracefulShutdown(lines) { StandardStream.output.print(text, terminator: "") }
        try? await gracefulShutdown()
    }
}
