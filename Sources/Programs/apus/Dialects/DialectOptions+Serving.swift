import ApusConfig
import ApusConfigBus
import ApusConsole
import ApusCoordination
import ApusDialects
import ApusHosting
import ApusIdentity
import ApusRabbitMQ
import ApusSecurity
import ApusText
import Logging
import ServiceLifecycle

extension DialectOptions {
    /// Returns the services in the order in which they start.
    ///
    /// - Parameters:
    ///   - connection: how to reach the store.
    ///   - directory: the data directory, in which the default tokens are created.
    ///   - onKeyReload: called when a reload has accepted the key file.
    func services(
        connection: GlobalOptions, directory: String, logger: Logger,
        onKeyReload: @escaping @Sendable () throws -> Void = {}
    )
        async throws -> [any Service]
    {
        let keys = try keyFile.map { try ConfigKeyring.reloadable(file: $0, onReload: onKeyReload) }
        var server: DialectSettings? = self.server
        var tokenFile: String? = self.tokenFile
        var tokenRemark: String = ""
        if server?.allowsAnonymousCallers == false, tokenFile == nil {
            let file: String = "\(directory)/registry-token"
            server?.registryTokens = try Self.registryTokens(creating: file)
            tokenFile = file
            tokenRemark = "clients of the compatibility APIs need the token in \(file)\n"
        }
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
        let (token, remark): (String?, String) = pages == nil ? (nil, "") : try Self.consoleToken(in: directory)
        pages?.token = token
        let console = pages.map { ConsoleServer(store: store, config: config, settings: $0, logger: logger) }
        let relay = broker.map { ConfigBusRelay(config, broker: $0, logger: logger) }
        let printer = AddressPrinter { [tokenRemark] in
            var lines: String = ""
            if let address = try await dialects?.boundAddress { lines += "dialects \(address.url)\n" + tokenRemark }
            if let port = try await dialects?.boundDNSPort { lines += "dns \(port)\n" }
            if let url = try await console?.boundAddress.url {
                lines += "console \(url)\n"
                if let link = ConsoleServer.signInLinkForTerminal(url, token: token) { lines += "sign in at \(link)\n" }
            }
            return lines + remark
        }
        let all: [(any Service)?] = [
            keys?.handler, tokens, store, config, broker, relay, dialects, console, printer,
        ]
        return all.compactMap(\.self)
    }

    /// Reads the default token file, which the first start creates with one token.
    private static func registryTokens(creating file: String) throws -> RegistryTokens {
        do {
            _ = try PrivateFile(file).text(creating: Secrets.newToken())
        } catch {
            throw CommandError("\(error.message); choose another --data-dir, or add --registry-token-file")
        }
        return try RegistryTokens(file: file)
    }

    /// Returns the console's token, and the line that names its file, if it has one.
    private static func consoleToken(in directory: String) throws -> (String?, String) {
        if let given = try ConsoleAccessOptions.token(file: nil, variable: "APUS_CONSOLE_TOKEN") { return (given, "") }
        let file: String = "\(directory)/console-token"
        return (try ConsoleDirectory.token(creating: file), "token in \(file)\n")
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
