import ApusPSK
package import ApusPrimitives
import ApusResilience
import NIOCore
import NIOPosix
import NIOSSL

/// One connection to the next tier, which multiplexes concurrent calls.
package final class EdgeLink: Sendable {
    package struct Dialer: Sendable {
        private let credential: EdgeCredential
        private let tls: NIOSSLContext
        private let shaper: LinkShaper?

        package init(_ credential: EdgeCredential, shaper: LinkShaper? = nil) throws {
            (self.credential, self.shaper, tls) = (credential, shaper, try EdgeWire.tls(credential, isServer: false))
        }

        /// - Throws: `EdgeError`, `CancellationError`.
        package func connect(to address: EdgeAddress) async throws -> EdgeLink {
            let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connectTimeout(.seconds(5))
            let link: EdgeLink
            do {
                let channel = try await bootstrap.connect(host: address.host, port: address.port).get()
                link = EdgeLink(channel, address)
                try await channel.eventLoop.submit { try link.start(tls, shaper) }.get()
            } catch {
                throw EdgeError(.unavailable, "cannot connect to \(address): \(ErrorText.reason(error))")
            }
            do {
                _ = try await link.call(.hello, timeout: EdgeLink.callTimeout) {
                    $0.write(count: EdgeWire.version)
                    $0.write(credential.identity)
                    $0.write(blob: credential.proof)
                }
                return link
            } catch {
                link.close()
                throw error
            }
        }
    }

    private struct State {
        var lastID: UInt32 = 0
        var waiting: [UInt32: Signal<[UInt8]>] = [:]
        var failure: EdgeError?
    }

    /// The timeout of a handshake, a sync or an upload. It allows for the admission queue and a poor link.
    package static let callTimeout = Duration.seconds(20)
    /// The maximum number of pending calls. A server allows twice that, as it may still be working on timed-out ones.
    static let maxCalls = 512

    let address: EdgeAddress
    /// Fails when the connection has ended.
    let ended = Signal<Void>()
    private let channel: any Channel
    private let state = Locked(State())

    private init(_ channel: any Channel, _ address: EdgeAddress) { (self.channel, self.address) = (channel, address) }

    private func start(_ tls: NIOSSLContext, _ shaper: LinkShaper?) throws {
        channel.closeFuture.whenComplete { _ in
            self.end(EdgeError(.unavailable, "\(self.address) closed the connection"))
        }
        guard channel.isActive else { return }
        try shaper?(channel)
        try channel.pipeline.syncOperations.addHandlers(
            NIOSSLClientHandler(context: tls, serverHostname: nil),
            EdgeWire { id, payload in
                self.state.withLock { $0.waiting[id] }?.send(payload)
            } failed: {
                self.end(self.explain($0))
            })
    }

    private func explain(_ error: any Error) -> EdgeError {
        guard PreSharedKeyTLS.isKeyRejected("\(error)") else {
            return EdgeError(.unavailable, "the connection to \(address) failed: \(ErrorText.reason(error))")
        }
        return EdgeError(
            .denied, "\(address) does not accept this credential, which may belong to another fleet, group or tier")
    }

    /// - Throws: `EdgeError`, which may come from the peer, or `CancellationError`.
    package func call(
        _ call: EdgeCall, timeout: Duration, _ fill: (inout ByteWriter) -> Void
    ) async throws -> ByteReader {
        let payload = ByteWriter.bytes {
            $0.write(count: call.rawValue)
            fill(&$0)
        }
        guard payload.count <= EdgeWire.maxFrameBytes else {
            throw EdgeError(.invalid, "a request has at most \(EdgeWire.maxFrameBytes) bytes, not \(payload.count)")
        }
        let response = Signal<[UInt8]>()
        let id = try state.withLock { state in
            if let failure = state.failure { throw failure }
            guard state.waiting.count < Self.maxCalls, channel.isWritable || state.waiting.count < 4 else {
                throw EdgeError(.unavailable, "\(state.waiting.count) calls to \(address) are already pending")
            }
            state.lastID &+= 1
            state.waiting[state.lastID] = response
            return state.lastID
        }
        let timer = channel.eventLoop.scheduleTask(in: TimeAmount(timeout)) { [address] in
            response.fail(EdgeError(.unavailable, "\(address) did not respond within \(DurationText.rounded(timeout))"))
        }
        defer {
            timer.cancel()
            state.withLock { $0.waiting[id] = nil }
        }
        channel.writeAndFlush(EdgeWire.frame(id, payload), promise: nil)
        var reader = ByteReader(try await response.value)
        guard try reader.readFlag() else { return reader }
        throw try EdgeError(EdgeError.Code(rawValue: reader.readString()), reader.readString())
    }

    package func close() {
        end(EdgeError(.unavailable, "the connection to \(address) was closed"))
        channel.close(promise: nil)
    }

    private func end(_ error: EdgeError) {
        let (failure, waiting) = state.withLock { state in
            state.failure = state.failure ?? error
            return (state.failure ?? error, Array(state.waiting.values))
        }
        for response in waiting { response.fail(failure) }
        ended.fail(failure)
    }
}
