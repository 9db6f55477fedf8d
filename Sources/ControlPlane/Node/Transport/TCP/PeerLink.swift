import ApusPrimitives
import ApusRaft
import ApusResilience
import Logging
import NIOCore
import NIOPosix

/// An outbound connection to one peer, which reconnects when it is lost.
final class PeerLink {
    /// The state of the link, which is `idle` until a connection is needed. A failure in `connecting` or `open` leads
    /// to `waiting`, and the link connects again once the backoff has elapsed. `closed` is final.
    private enum State {
        case idle
        /// The TCP connection or the handshake is in progress.
        case connecting(Scheduled<Void>?)
        case open(any Channel)
        case waiting(Scheduled<Void>)
        case closed
    }

    let peer: Member
    let lane: Lane
    private let hub: TCPHub
    private var state = State.idle
    private var channel: (any Channel)?
    private var failures = 0
    private var unsent = ByteBuffer()
    /// Bytes written to the channel that the kernel has not yet accepted.
    private var queuedBytes = 0
    private var queuedSince = NIODeadline.now()
    private var lost: UInt64 = 0
    private var lastError: String?
    /// The last configuration error that was logged, to avoid repeating it.
    private var lastWarning: String?
    private var isLossReported = false

    init(to peer: Member, lane: Lane, hub: TCPHub) {
        self.peer = peer
        self.lane = lane
        self.hub = hub
    }

    var status: TCPLinkStatus {
        let isConnected = if case .open = state { true } else { false }
        return TCPLinkStatus(
            peer: peer, isConnected: isConnected, queuedBytes: queuedBytes, lost: lost, lastError: lastError)
    }

    // MARK: Sending

    /// Buffers a message. Returns true if the caller must call `flush`, which is the case for the first message that is
    /// buffered on an open connection.
    func add(_ message: Message) -> Bool {
        if case .open = state {
            let isFirst = unsent.readableBytes == 0
            return addToOpen(message.encoded()) && isFirst
        }
        if lane == .snapshots { connect() }
        // Without an open connection, drop the message. The exception is one snapshot chunk, kept while connecting.
        guard case .connecting = state, lane == .snapshots, unsent.readableBytes == 0 else {
            lose()
            return false
        }
        unsent.writeFrame(message.encoded())
        return false
    }

    func send(_ call: PeerCall) -> Bool {
        guard case .open = state, addToOpen(call.encoded()) else { return false }
        flush()
        return true
    }

    /// Buffers `content` as a frame on the open connection. If the send queue is full, drops it and returns false.
    private func addToOpen(_ content: [UInt8]) -> Bool {
        let waiting = queuedBytes + unsent.readableBytes
        guard waiting == 0 || waiting + content.count <= hub.settings.maximumQueueBytes else {
            lose()
            closeIfStalled()
            return false
        }
        unsent.writeFrame(content)
        return true
    }

    func flush() {
        guard case .open(let channel) = state, unsent.readableBytes > 0, !closeIfStalled() else { return }
        if queuedBytes == 0 { queuedSince = .now() }
        let count = unsent.readableBytes
        queuedBytes += count
        let buffer = unsent
        unsent = ByteBuffer()
        channel.writeAndFlush(buffer).assumeIsolated().whenComplete { [self] _ in
            queuedBytes -= count
            queuedSince = .now()
            if queuedBytes == 0 { isLossReported = false }
        }
    }

    /// Closes the connection if bytes are queued and no write has completed for `sendTimeout`, because the peer's host
    /// may be down. Returns whether it closed the connection.
    @discardableResult
    private func closeIfStalled() -> Bool {
        guard queuedBytes > 0, NIODeadline.now() - queuedSince >= TimeAmount(hub.settings.sendTimeout) else {
            return false
        }
        lastError = "the peer read nothing for \(DurationText.rounded(hub.settings.sendTimeout))"
        channel?.close(promise: nil)
        return true
    }

    private func lose() {
        lost += 1
        if isLossReported { return }
        isLossReported = true
        reportLoss()
    }

    private func reportLoss() {
        hub.events(lane == .calls ? .callsLost(peer.id) : .unreachable(peer.id))
    }

    // MARK: Connecting

    func connect() {
        switch state {
        case .idle: break
        case .connecting, .open, .waiting, .closed: return
        }
        guard let (host, port) = try? TCPTransport.parse(peer.address) else {
            return failed("'\(peer.address)' is not an address of the form host:port")
        }
        state = .connecting(nil)
        let link = NIOLoopBound(self, eventLoop: hub.eventLoop)
        ClientBootstrap(group: hub.eventLoop)
            .connectTimeout(TimeAmount(hub.settings.connectTimeout))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls = link.value.hub.tls {
                        try channel.pipeline.syncOperations.addHandler(tls.clientHandler(for: host))
                    }
                    try channel.pipeline.syncOperations.addHandler(OutgoingHandler(link: link.value))
                }
            }
            .connect(host: host, port: port).assumeIsolated().whenFailure { [self] error in
                if case .connecting = state { failed(ErrorText.describe(error)) }
            }
    }

    var greeting: Hello {
        Hello(cluster: hub.cluster, from: hub.id, to: peer.id, lane: lane, address: hub.address)
    }

    func connected(_ channel: any Channel) {
        guard case .connecting = state else { return channel.close(promise: nil) }
        self.channel = channel
        let link = NIOLoopBound(self, eventLoop: hub.eventLoop)
        state = .connecting(
            hub.eventLoop.scheduleTask(in: TimeAmount(hub.settings.handshakeTimeout)) {
                link.value.lastError = "no response to the handshake"
                link.value.channel?.close(promise: nil)
            })
    }

    func welcomed(on channel: any Channel) {
        guard case .connecting(let deadline) = state else { return channel.close(promise: nil) }
        deadline?.cancel()
        state = .open(channel)
        failures = 0
        lastError = nil
        lastWarning = nil
        isLossReported = false
        flush()
    }

    func checkCertificate(_ context: ChannelHandlerContext) throws { try hub.tls?.check(context) }

    /// Handles a failed handshake: the wrong node responded, or the peer rejected this node.
    func rejected(_ reason: String, isRemoved: Bool = false) {
        if isRemoved { hub.events(.removed(by: peer.id, reason: reason)) }
        needsCorrection("a peer rejects this node", reason)
        channel?.close(promise: nil)
    }

    func tlsFailed(_ reason: String) { needsCorrection("no TLS connection with a peer", reason) }

    /// Handles a misconfiguration that an operator must fix: logs it once, and raises the backoff to its maximum.
    private func needsCorrection(_ what: Logger.Message, _ reason: String) {
        failures = 30
        // A peer has three connections (lanes), which would all report the same error, so only one of them logs it.
        // Repeats are detected by `what` alone, because the details in `reason` vary.
        if lastWarning != "\(what)", lane == .messages {
            lastWarning = "\(what)"
            hub.logger.error(what, metadata: ["node": "\(hub.id)", "peer": "\(peer)", "reason": "\(reason)"])
        }
        lastError = reason
    }

    func ended(_ channel: any Channel) {
        guard self.channel === channel else { return }
        self.channel = nil
        failed(lastError ?? "the connection closed")
    }

    private func failed(_ reason: String) {
        if case .closed = state { return }
        if case .connecting(let deadline) = state { deadline?.cancel() }
        lastError = reason
        unsent = ByteBuffer()
        let wait = backoff()
        failures += 1
        let link = NIOLoopBound(self, eventLoop: hub.eventLoop)
        state = .waiting(hub.eventLoop.scheduleTask(in: wait) { link.value.reconnect() })
        isLossReported = true
        reportLoss()
    }

    private func reconnect() {
        guard case .waiting = state else { return }
        state = .idle
        // The connection for snapshots is reopened only when there is a chunk to send.
        if lane != .snapshots { connect() }
    }

    /// Returns an exponential backoff plus up to 25 % of jitter, so that nodes do not reconnect simultaneously.
    private func backoff() -> TimeAmount {
        let backoff = Backoff(from: hub.settings.minimumBackoff, to: hub.settings.maximumBackoff)
        return .nanoseconds(backoff.delay(afterFailures: failures + 1, jitter: 1...1.25).nanoseconds)
    }

    func close() {
        switch state {
        case .connecting(let deadline): deadline?.cancel()
        case .waiting(let retry): retry.cancel()
        case .idle, .open, .closed: break
        }
        state = .closed
        channel?.close(promise: nil)
    }
}
