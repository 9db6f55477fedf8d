import ApusApp
import ApusCoordination
import ApusGateway
import ApusHosting
import ApusNet
import ApusOTLP
import ApusObservability
import ApusRuntime
import ApusSQL
import ApusText
import Foundation
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle

/// A shop as a process: from its settings to its end by a signal.
enum ShopProcess {
    /// Longer than a service may take to answer its last requests.
    static let shutdownLimit = Duration.seconds(30)

    /// - Throws: `AppError`, with a line for the operator.
    static func run(_ settings: RunSettings) async throws {
        ApusObservability.bootstrap(service: "shop", logLevel: settings.logLevel)
        TelemetryRecorder.origin = settings.origin
        let logger = Logger(label: "shop")
        if settings.parts.contains(.gateway) { try await checkAddress(settings.host, settings.port) }
        for port in settings.internalPorts {
            try await checkAddress(settings.internalHost, port, flags: "--internal-")
        }
        do {
            let shop = try await ShopApplication(settings, logger: logger)
            var services = shop.services
            let console = try await Self.console(of: shop, settings, logger: logger)
            try DataDirectory(.shop, at: settings.data).record(directories: settings.stateDirectories)
            if let made = console {
                // After the store, and so there for the last spans of all else.
                services.insert(contentsOf: made.services + [made.exporter as any Service], at: 1)
                if let healer = made.healer { services.append(healer) }
            }
            services.append(Announcer(shop: shop, console: console, settings: settings, logger: logger))
            try await runUntilSignal(
                TelemetryExporter.fromEnvironment() + services, shutdownTimeout: shutdownLimit,
                cancellationTimeout: .seconds(10), logger: logger)
            await shop.close()
        } catch let error as any CustomStringConvertible & Error {
            throw AppError("\(error)")
        }
    }

    /// With `auto` and no healer, the shop opens also when its console cannot.
    private static func console(of shop: ShopApplication, _ settings: RunSettings, logger: Logger) async throws
        -> ShopConsole?
    {
        guard let wish = settings.console else { return nil }
        let port = try await ShopConsole.choose(wish, besides: [settings.port] + settings.internalPorts)
        do {
            return try ShopConsole(
                port: port, settings: settings, store: shop.store, additions: shop.consoleAdditions, logger: logger)
        } catch  where wish == .auto && settings.healing == nil {
            logger.warning("going on without a console", metadata: ["error": "\(error)"])
            return nil
        }
    }

    /// Looks whether it will be possible to listen, before anything else is begun.
    ///
    /// - Parameter flags: how those for this host and port begin.
    static func checkAddress(_ host: String, _ port: Int, flags: String = "--") async throws {
        do {
            let channel = try await Listener.bootstrap { $0.close(promise: nil) }.bind(host: host, port: port).get()
            try await channel.close()
        } catch let error as IOError where error.errnoCode == EADDRINUSE {
            throw AppError(
                "port \(port) on \(host) is in use; choose another one with \(flags)port, or 0 for any free one")
        } catch let error as IOError where error.errnoCode == EACCES {
            throw AppError("port \(port) requires privileges; choose one above 1023 with \(flags)port")
        } catch {
            throw AppError("cannot listen on \(host):\(port): \(error); see \(flags)host")
        }
    }
}

/// Says where the shop is once it is open.
private struct Announcer: Service {
    let shop: ShopApplication
    let console: ShopConsole?
    let settings: RunSettings
    let logger: Logger

    func run() async throws {
        let text = try? await cancelWhenGracefulShutdown { try await announcement() }
        if let text {
            StandardStream.output.print(text)
            await cancelWhenGracefulShutdown {
                await ServiceManager.attend(logger: logger) {
                    for loop in MultiThreadedEventLoopGroup.singleton.makeIterator() { try await loop.submit {}.get() }
                }
            }
        }
        try? await gracefulShutdown()
    }

    private func announcement() async throws -> String {
        try await shop.waitUntilReady()
        var instances: [(id: String, url: String)] = []
        for member in shop.members {
            instances.append((member.instance.id, try await member.host.boundAddress.url))
        }
        let port = try await shop.gateway?.boundAddress.port ?? settings.port
        let url = OpeningMessage.url(host: settings.host, port: port)
        // Orders need no mail.
        let isWhole = settings.parts.union([.mail]) == Set(ShopPart.allCases)
        if !isWhole, shop.gateway != nil {
            instances += settings.names(of: .gateway).map { ($0, url) }
        }
        var logs: [ServiceInstance] = []
        for log in shop.eventLogs { logs.append(try await log.registration) }
        let mail = settings.parts.contains(.mail) ? OpeningMessage.mail(in: settings.data, logs: logs) : nil
        let notes = [try await console?.announcement(), shop.credentials?.instructions].compactMap(\.self)
        return OpeningMessage.text(
            url: url, instances: instances, mail: mail, console: notes.isEmpty ? nil : notes.joined(separator: "\n"),
            isWhole: isWhole)
    }
}
