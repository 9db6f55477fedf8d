package import ApusDevice
import ApusPrimitives
import NIOCore

/// A slow, lossy link between a client and its real socket, which can be partitioned.
///
/// TCP hides a loss as a delay: a lost segment, and all behind it, arrive a retransmission timeout later.
package final class BadLink: Sendable {
    package enum Condition: Sendable {
        case up
        /// Connections break at their next byte.
        case down
        /// Requests arrive, but responses do not.
        case deaf
    }

    package struct Counts: Sendable {
        package var sent = 0
        package var received = 0
        package var connections = 0

        package init() {}
    }

    private struct State {
        var condition = Condition.up
        var counts = Counts()
        var random: SeededRandom
    }

    private static let segmentBytes = 1_400

    private let roundTrip: Duration
    private let loss: Double
    private let state: Locked<State>

    package init(roundTrip: Duration = .zero, loss: Double = 0, seed: UInt64 = 1) {
        (self.roundTrip, self.loss, state) = (roundTrip, loss, Locked(State(random: SeededRandom(seed: seed))))
    }

    package var condition: Condition {
        get { state.withLock { $0.condition } }
        set { state.withLock { $0.condition = newValue } }
    }

    /// The bytes transferred, including TLS but excluding TCP and IP headers.
    package var counts: Counts { state.withLock { $0.counts } }

    package func attach(to settings: inout UplinkSettings) {
        settings.shaper = { [self] channel in
            state.withLock { $0.counts.connections += 1 }
            try channel.pipeline.syncOperations.addHandler(Handler(self))
        }
    }

    private func delay(of bytes: Int, isSent: Bool) -> TimeAmount {
        state.withLock { state in
            if isSent { state.counts.sent += bytes } else { state.counts.received += bytes }
            var worst = Duration.zero
            for _ in 0...bytes / Self.segmentBytes {
                // Linux waits 200 ms longer than the round trip, and twice as long each time.
                var (delay, timeout) = (roundTrip / 2, roundTrip + .milliseconds(200))
                while Double.random(in: 0..<1, using: &state.random) < loss {
                    (delay, timeout) = (delay + timeout, timeout * 2)
                }
                worst = max(worst, delay)
            }
            return TimeAmount(worst)
        }
    }

    private final class Handler: ChannelDuplexHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundIn = ByteBuffer

        private let link: BadLink
        private var lastRead = NIODeadline.distantPast
        private var lastWrite = NIODeadline.distantPast

        init(_ link: BadLink) { self.link = link }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard link.condition != .down else { return context.close(promise: nil) }
            guard link.condition != .deaf else { return }
            lastRead = max(
                lastRead + .nanoseconds(1), .now() + link.delay(of: unwrapInboundIn(data).readableBytes, isSent: false))
            context.eventLoop.assumeIsolated().scheduleTask(deadline: lastRead) {
                context.fireChannelRead(data)
                context.fireChannelReadComplete()
            }
        }

        func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
            promise?.succeed()
            guard link.condition != .down else { return context.close(promise: nil) }
            lastWrite = max(
                lastWrite + .nanoseconds(1), .now() + link.delay(of: unwrapOutboundIn(data).readableBytes, isSent: true)
            )
            context.eventLoop.assumeIsolated().scheduleTask(deadline: lastWrite) {
                if context.channel.isActive { context.writeAndFlush(data, promise: nil) }
            }
        }
    }
}
