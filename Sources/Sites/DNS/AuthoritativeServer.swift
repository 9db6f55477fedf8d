import ApusChannels
import ApusDocuments
import ApusPrimitives
package import ApusSiteHealth
package import Logging
import Metrics
import NIOPosix
import ServiceLifecycle

/// The server of `apus dns`. It serves zone files, reloads them when they change, and steers names by site health.
package final class AuthoritativeServer: Service {
    private static let viewInterval = Duration.milliseconds(100)
    /// A changed file is reloaded only after it has been stable for this long, since an editor may still be writing.
    private static let fileInterval = Duration.milliseconds(500)

    /// The content at startup. Reloads do not change its listen addresses or its site settings.
    package let initial: DNSContent
    private let options: DNSOptions
    private let logger: Logger
    private let responder: AuthoritativeResponder
    private let servers: [DNSServer]
    private let stamps: Locked<WatchedFiles.Stamps>
    private let reloading: ApusChannels.Semaphore = .init(permits: 1)
    private let isReloadSuccessful: Gauge = Gauge(
        label: "apus_config_last_reload_successful", dimensions: [("config", "zones")])

    /// Reads the files.
    ///
    /// - Throws: as `DNSContent.init`.
    package init(_ options: DNSOptions, logger: Logger) throws {
        let watched = WatchedFiles()
        let content = try DNSContent(options, files: watched)
        let responder = AuthoritativeResponder(content, time: .continuous)
        (self.options, self.logger, initial, self.responder) = (options, logger, content, responder)
        stamps = Locked(watched.stamps)
        servers = content.endpoints.map { endpoint in
            let sharesPort = content.endpoints.contains { !$0.isIPv6 && $0.port == endpoint.port }
            return DNSServer(
                responder, host: endpoint.host, port: endpoint.port, isIPv6Only: endpoint.isIPv6 && sharesPort)
        }
        isReloadSuccessful.record(1)
        for warning in content.warnings { logger.warning("\(warning)") }
    }

    /// Waits until the server listens, and throws if it cannot.
    package var boundEndpoints: [DNSEndpoint] {
        get async throws {
            var endpoints = initial.endpoints
            for index in endpoints.indices { endpoints[index].port = try await servers[index].boundPort.value }
            return endpoints
        }
    }

    /// Reloads the files now, even if they appear unchanged.
    ///
    /// - Throws: as `DNSContent.init`. The responses then stay as they were.
    package func reload() async throws {
        try await reloading.withPermit { try await NIOThreadPool.singleton.runIfActive { try self.readFiles() } }
    }

    /// Steers by `view` until it is cancelled. Without this, no site is known to be up.
    package func follow(_ view: () -> SiteView) async {
        repeat {
            responder.update(view: view())
        } while (try? await TimeSource.continuous.sleep(for: Self.viewInterval)) != nil
    }

    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for server in servers { group.addTask { try await server.run() } }
            group.addTask { try? await cancelWhenGracefulShutdown { try await self.followFiles() } }
        }
    }

    private func followFiles() async throws {
        var before = stamps.withLock { $0 }
        while true {
            try await TimeSource.continuous.sleep(for: Self.fileInterval)
            let read = stamps.withLock { $0 }
            let now = try await NIOThreadPool.singleton.runIfActive { WatchedFiles.stamps(of: read.keys) }
            defer { before = now }
            guard now != read, now == before else { continue }
            do {
                try await reload()
                logger.info("reloaded zones after a change")
            } catch {
                try Task.checkCancellation()
                logger.error(
                    "cannot reload zones after a change, keeping the previous state: \(ErrorText.describe(error))")
            }
        }
    }

    private func readFiles() throws {
        let watched = WatchedFiles()
        var isSuccessful: Bool = false
        defer {
            stamps.withLock { $0 = watched.stamps }
            isReloadSuccessful.record(isSuccessful ? 1 : 0)
        }
        var content = try DNSContent(options, files: watched)
        if content.endpoints != initial.endpoints || content.localSite != initial.localSite
            || content.sitesFile != initial.sitesFile
        {
            logger.warning("'listen', 'site' and 'sites' take effect at the next start")
            content.localSite = initial.localSite
        }
        responder.update(content: content)
        for warning in content.warnings { logger.warning("\(warning)") }
        isSuccessful = true
    }
}
