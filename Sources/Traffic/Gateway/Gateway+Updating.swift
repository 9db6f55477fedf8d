import ApusChannels
import ApusHTTP
import ApusNet
import ApusPrimitives
import ApusStorage
import ApusTraffic
import Logging
import NIOCore

extension Gateway {
    struct Configuration: Sendable {
        var routing: Routing
        var settings: GatewaySettings
        var sockets: [ListeningSocket] = []
        /// The event loops; nil unless the gateway is running.
        var group: (any EventLoopGroup)?
        /// The listeners that have no socket yet, because they have no usable TLS certificate.
        var closed: [ListenerSetup] = []
        var upstreamFaults: [UpstreamTLS: String] = [:]
        /// The `FileStamp` of each upstream TLS file as last read, by path. Empty unless the gateway watches the files.
        var upstreamFiles: [String: FileStamp] = [:]

        var setups: [ListenerSetup] { sockets.map(\.setup) + closed }
    }

    /// Waits until the gateway is running, then replaces the routes. Requests in flight finish with the old routes.
    ///
    /// - Throws: `GatewayError` when a file cannot be used or the gateway has ended. A failed update changes nothing.
    public func update(routes: [GatewayRoute]) async throws {
        try await update(routing: Routing(routes), settings: nil)
    }

    /// Waits until the gateway is running, then replaces the settings, except `threads` and `eventLoopGroup`. A
    /// listener keeps its socket if its address is unchanged. The connections of a removed or changed listener are
    /// closed once their current requests have finished.
    ///
    /// - Throws: `GatewayError` for an invalid value, a file that cannot be used, an address that is taken, or when
    ///   the gateway has ended. A failed update changes nothing.
    public func update(settings: GatewaySettings) async throws {
        try await update(routing: nil, settings: settings)
    }

    func update(routing: Routing?, settings: GatewaySettings?) async throws {
        _ = try await listening.value
        try await updating.withPermit {
            var next = configuration.withLock { $0 }
            next.routing = routing ?? next.routing
            next.settings = settings ?? next.settings
            try await apply(next)
        }
    }

    /// Makes `next` the active configuration. All steps that can fail come first, so a failure changes nothing.
    func apply(_ next: Configuration) async throws(GatewayError) {
        guard let group = next.group else {
            throw GatewayError(code: .alreadyRun, message: "the gateway has ended", cause: nil)
        }
        try next.settings.validate()
        for check in next.routing.policy.routes.flatMap(\.traffic.clusters).compactMap(\.healthCheck) {
            try check.validate()
        }
        try next.routing.policy.validateTCPRoutes(on: next.settings.allListeners)
        let oldAccess = configuration.withLock { $0.routing.access }
        var routing = next.routing
        routing.access = try oldAccess.prepared(for: routing.policy, next.settings, logger: core.logger)
        await core.canaries.synchronize(routing.canaries, settings: next.settings, logger: core.logger)
        let workers = serving.withLock { $0 }
        var needed: Set<UpstreamTLS> = []
        for worker in workers {
            needed.formUnion(await worker.perform { [routing] in $0.prepare(routing, next.settings) } ?? [])
        }
        let (setups, closed) = try loadListeners(for: next)
        let paths = next.settings.waitsForCertificates ? needed.flatMap(\.files) : []
        let files = Dictionary(paths.map { ($0, FileStamp($0)) }) { first, _ in first }
        let (contexts, faults) = try load(needed, waits: next.settings.waitsForCertificates)
        try AccessLogWriter.check(next.settings.accessLog)
        let sockets = try await bind(setups, keeping: next.sockets, on: group)
        configuration.withLock {
            $0 = Configuration(
                routing: routing, settings: next.settings, sockets: sockets, group: $0.group, closed: closed,
                upstreamFaults: faults, upstreamFiles: files)
        }
        let replaced = next.sockets.map(\.setup.listener).filter { old in
            !setups.contains { $0.listener.admitsLike(old) }
        }
        let stale = Set(replaced.map(\.name))
        for (socket, setup) in zip(sockets, setups) { socket.setup = setup }
        await close(next.sockets, except: sockets)
        for (index, worker) in workers.enumerated() {
            await worker.perform {
                $0.commit(contexts, draining: stale)
                if index == 0 { $0.watchUpstreams() }
            }
        }
        for socket in sockets where !next.sockets.contains(where: { $0 === socket }) {
            await socket.accept()
            core.logger.info(
                "gateway listening", metadata: socket.channel.localAddress.map { ["address": "\($0.text)"] })
        }
        await routing.access.takeOver(from: oldAccess, logger: core.logger)
        announceExpiry()
    }

    func announceExpiry() {
        for socket in configuration.withLock({ $0.sockets }) {
            for warning in socket.setup.tls?.expiryWarnings() ?? [] { core.logger.warning("\(warning)") }
        }
    }

    private func loadListeners(for next: Configuration) throws(GatewayError)
        -> (open: [ListenerSetup], closed: [ListenerSetup])
    {
        var (open, closed) = ([ListenerSetup](), [ListenerSetup]())
        let (known, waits) = (next.setups, next.settings.waitsForCertificates)
        for listener in next.settings.allListeners {
            // Reuse the setup of an unchanged listener, so that its TLS session tickets stay valid. Never reuse a
            // failed setup (`fault`). Reuse a setup with invalid certificates (`faults`) only if the settings tolerate
            // invalid certificates (`waits`).
            let kept = known.first { $0.listener == listener && $0.fault == nil && (waits || $0.faults.isEmpty) }
            let setup: ListenerSetup
            do {
                setup = try kept ?? ListenerSetup(listener, waits: waits, logger: core.logger)
            } catch {
                throw GatewayError(code: .invalidSetting, message: "cannot set up TLS", cause: error)
            }
            if setup.canOpen(under: next.routing.policy) {
                open.append(setup)
            } else if next.sockets.contains(where: { listener.continues($0.setup.listener) }) {
                // This listener has no usable certificate, but the gateway is already serving its port. Reject the
                // update, so that a mistake such as a mistyped certificate path does not close that port.
                throw .invalid("cannot set up TLS: \(setup.faults.joined(separator: "; "))")
            } else {
                closed.append(setup)
            }
        }
        return (open, closed)
    }

    private func load(_ upstreams: Set<UpstreamTLS>, waits: Bool) throws(GatewayError)
        -> (contexts: [UpstreamTLS: UpstreamTLS.Contexts], faults: [UpstreamTLS: String])
    {
        var (contexts, faults) = ([UpstreamTLS: UpstreamTLS.Contexts](), [UpstreamTLS: String]())
        for tls in upstreams {
            do {
                contexts[tls] = try tls.load()
            } catch {
                guard waits else {
                    throw GatewayError(code: .invalidSetting, message: "cannot set up TLS", cause: error)
                }
                faults[tls] = ErrorText.describe(error)
            }
        }
        return (contexts, faults)
    }

    private func bind(
        _ setups: [ListenerSetup], keeping old: [ListeningSocket], on group: any EventLoopGroup
    ) async throws(GatewayError) -> [ListeningSocket] {
        var sockets: [ListeningSocket] = []
        do {
            for setup in setups {
                if let kept = old.first(where: { setup.listener.continues($0.setup.listener) }) {
                    sockets.append(kept)
                } else {
                    sockets.append(
                        try await ListeningSocket(
                            setup, group: group, limit: core.connectionLimit, workers: serving.withLock { $0 }))
                }
            }
        } catch {
            await close(sockets, except: old)
            throw error
        }
        return sockets
    }

    func close(_ sockets: [ListeningSocket], except kept: [ListeningSocket] = []) async {
        for socket in sockets where !kept.contains(where: { $0 === socket }) { try? await socket.channel.close() }
    }
}

extension GatewayListener {
    /// Returns whether this listener admits clients by the same rules as `old`, so that open connections can be kept.
    fileprivate func admitsLike(_ old: GatewayListener) -> Bool {
        continues(old) && name == old.name && tls?.clientCertificates == old.tls?.clientCertificates
            && expectsProxyProtocol == old.expectsProxyProtocol
            && requiresMatchingServerName == old.requiresMatchingServerName
    }
}
