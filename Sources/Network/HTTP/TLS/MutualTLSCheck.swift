import ApusPrimitives
import Foundation
import NIOCore
import NIOSSL
import NIOTLS

/// Follows the TLS handler. It passes bytes only from a verified peer whose certificate has not expired.
final class MutualTLSCheck: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny
    typealias OutboundIn = NIOAny

    enum Role {
        case server(MutualPeer)
        case client(expecting: String, EventLoopPromise<Void>)
    }

    private enum State {
        /// The handshake is in progress.
        case shaking
        case open, failed
    }

    /// Applies to clients only. A server's protocol has its own timeout for the first bytes.
    private static let handshakeTimeout = TimeAmount.seconds(5)

    private let tls: MutualTLS
    private let role: Role
    private var state = State.shaking
    private var held: [(data: NIOAny, promise: EventLoopPromise<Void>?)] = []
    private var timers: [Scheduled<Void>] = []

    init(_ tls: MutualTLS, _ role: Role) {
        (self.tls, self.role) = (tls, role)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        guard case .client = role else { return }
        after(Self.handshakeTimeout, context) { self.fail("no handshake within 5 s", context) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        cancelTimers()
        if state == .shaking { end("the connection closed during the handshake") }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if state == .open { context.fireChannelRead(data) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        switch (state, role) {
        case (.open, _), (.shaking, .server): context.write(data, promise: promise)
        case (.shaking, .client): held.append((data, promise))
        case (.failed, _): promise?.fail(ChannelError.ioOnClosedChannel)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard let event = event as? TLSUserEvent else { return context.fireUserInboundEventTriggered(event) }
        if case .handshakeCompleted = event, state == .shaking { verify(context) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard state == .shaking, case NIOSSLError.handshakeFailed(let cause) = error else {
            return context.fireErrorCaught(error)
        }
        fail(
            "\(ErrorText.describe(cause)). Both ends need a current certificate from the same authority and a correct clock: see `apus mesh check`",
            context)
    }

    private func verify(_ context: ChannelHandlerContext) {
        guard let certificate = try? context.pipeline.syncOperations.nioSSL_peerCertificate(),
            let identity = certificate.spiffeID
        else { return fail("the peer's certificate has no SPIFFE id", context) }
        let now = Date().timeIntervalSince1970
        func left(_ expires: Int) -> Int64 { Int64(min(Double(expires) - now, 1e9) * 1000) }
        let peerLeft = left(Int(certificate.notValidAfter))
        // A resumed session skips the check of the certificate.
        guard peerLeft > 0 else { return fail("the certificate of \(identity) has expired", context) }
        cancelTimers()
        switch role {
        case .client(let expected, let verified):
            guard identity == expected else {
                return fail("the registry names \(expected), but the peer is \(identity)", context)
            }
            state = .open
            for (data, promise) in held { context.write(data, promise: promise) }
            held = []
            context.flush()
            verified.succeed()
        case .server(let peer):
            peer.proven.withLock { $0 = identity }
            state = .open
            let both = min(peerLeft, tls.setup.map { left($0.expires) } ?? 0)
            after(.milliseconds(both / 3), context) { context.fireUserInboundEventTriggered(MutualPeer.RetireEvent()) }
            after(.milliseconds(both / 2), context) {
                context.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
            }
        }
        // A write may have closed the channel, and nothing would cancel the timer.
        guard context.channel.isActive else { return }
        after(.milliseconds(peerLeft), context) { context.close(promise: nil) }
    }

    private func fail(_ reason: String, _ context: ChannelHandlerContext) {
        tls.warn(reason, of: context.remoteAddress)
        end(reason)
        context.fireErrorCaught(PeerTLS.Failure(description: reason))
        context.close(promise: nil)
    }

    private func end(_ reason: String) {
        state = .failed
        cancelTimers()
        let (failure, writes) = (PeerTLS.Failure(description: reason), held)
        held = []
        if case .client(_, let verified) = role { verified.fail(failure) }
        for write in writes { write.promise?.fail(failure) }
    }

    private func after(_ delay: TimeAmount, _ context: ChannelHandlerContext, _ body: @escaping () -> Void) {
        timers.append(context.eventLoop.assumeIsolated().scheduleTask(in: delay, body))
    }

    private func cancelTimers() {
        for timer in timers { timer.cancel() }
        timers = []
    }
}
