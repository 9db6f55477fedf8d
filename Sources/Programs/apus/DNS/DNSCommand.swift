import ApusDNS
import ApusHosting
import ApusPrimitives
import ApusRuntime
import ApusSiteHealth
import ApusSites
import ArgumentParser
import Foundation
import Logging
import ServiceLifecycle

struct DNSCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dns", abstract: "Run an authoritative DNS server that routes clients to a nearby healthy site.",
        discussion: """
              apus dns --zone example.com.zone --listen 127.0.0.1:5353
              apus dns --sites sites.yaml --site lisbon --name shop.example.com
              apus dns --config dns.yaml
            """, subcommands: [Run.self, Check.self, Explain.self], defaultSubcommand: Run.self)

    struct Run: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Serve zones and steered names, and reload their files when they change.",
            discussion: "SIGHUP reloads the files immediately. SIGTERM and SIGINT stop it.")

        @OptionGroup var arguments: DNSArguments
        @OptionGroup var admin: AdminOptions
        @Option(help: "debug, info, warning or error.", transform: GatewayCommand.Run.level) var logLevel = Logger.Level
            .info

        func run() async throws {
            guard arguments.config != "-" else {
                throw ValidationError("the standard input cannot be reloaded; specify a file")
            }
            let logger: Logger = ServerProcess.prepare("apus.dns", service: "dns", logLevel: logLevel)
            // SIGHUP is ignored until the handler is installed, because a large zone takes a while to load.
            signal(SIGHUP, SIG_IGN)
            let server = try AuthoritativeServer(arguments.options, logger: logger)
            let network = try DNSArguments.network(of: server.initial, logger: logger)
            try await withThrowingTaskGroup { group in
                defer { group.cancelAll() }
                if let network { group.addTask { await server.follow { network.view } } }
                group.addTask {
                    let lines = server.initial.summary + (try await server.boundEndpoints).map { "listening on \($0)" }
                    try FileHandle.standardOutput.write(contentsOf: Data((lines.joined(separator: "\n") + "\n").utf8))
                }
                var own: [any Service] = [ReloadHandler("zones", isWatched: true) { try await server.reload() }]
                if let network { own.append(network) }
                let services = admin.surrounding(own + [server], name: "dns", logger: logger) {
                    _ = try await server.boundEndpoints
                }
                try await HangupSignal.handling(outlivesTerminal: true, logger: logger) {
                    try await runUntilSignal(services, logger: logger)
                }
            }
        }
    }

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Validate the configuration and the zone files without serving them.")

        @OptionGroup var arguments: DNSArguments
        @Flag(help: "Fail on warnings too.") var strict = false

        func run() throws {
            let content = try DNSContent(arguments.options)
            for warning in content.warnings { print("warning: \(warning)") }
            if strict, !content.warnings.isEmpty { throw ExitCode.failure }
            for line in content.summary { print("ok: \(line)") }
        }
    }

    struct Explain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Probe the sites, and show where a server on this machine would route a client, and why.")

        /// How long to wait for a quorum's verdict on each site.
        private static let verdictTimeout = Duration.seconds(5)

        @Argument(help: ArgumentHelp("A steered name.", valueName: "name")) var asked: String
        @Option(help: "The IP address of the client or its resolver.") var client: String?
        @OptionGroup var arguments: DNSArguments

        func run() async throws {
            let address = client.flatMap(IPAddress.init(_:))
            if let client, address == nil { throw ValidationError("--client: '\(client)' is not an IP address") }
            var options = arguments.options
            if options.configuration == nil, options.names.isEmpty { options.names = [asked] }
            let content = try DNSContent(options)
            var view = SiteView(sites: [], hasMajority: false)
            // A mistyped name is reported before the wait.
            _ = try content.explain(asked, client: address, view: view)
            if let network = try DNSArguments.network(of: content, logger: .quiet) {
                async let _ = network.run()
                let end = ContinuousClock.now + Self.verdictTimeout
                repeat {
                    try await Task.sleep(for: .milliseconds(50))
                    view = network.view
                } while ContinuousClock.now < end
                    && view.sites.contains { $0.condition == .unknown || $0.latency == nil }
            }
            for line in try content.explain(asked, client: address, view: view) { print(line) }
        }
    }
}
