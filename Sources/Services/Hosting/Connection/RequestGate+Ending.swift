import ApusHTTP
import NIOCore

/// The end of the connection, and the time limits that bring it about.
extension RequestGate {
    /// Ends the connection when what was written has left.
    ///
    /// - Parameter lingers: whether the client may still be sending: closing a socket with unread input would reset it, and the
    ///   client would lose the answer.
    func finish(_ context: ChannelHandlerContext, lingers: Bool = true) {
        guard !isFinishing else { return }
        isFinishing = true
        exchange = nil
        reading = .discarding
        expire(in: max(limits.idleTimeout, limits.lingerTimeout), context)
        output.flush(to: context)
        context.read()
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated().whenComplete { [self] _ in
            guard lingers, !inputEnded else { return context.close(mode: .all, promise: nil) }
            isLingering = true
            expire(in: limits.lingerTimeout, context)
            context.close(mode: .output, promise: nil)
        }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        // The task that serves the connection ends it when its stream ends; the client may still be reading.
        if mode == .output, exchange == nil { finish(context) }
        // Otherwise an answer broke off, or the service dies.
        guard isFinishing else { return context.close(mode: .all, promise: promise) }
        if mode != .output, !isLingering { expire(in: limits.lingerTimeout, context) }
        promise?.succeed()
    }

    // MARK: Time

    /// The time until which the client has to do its next step.
    func expire(in delay: TimeAmount, _ context: ChannelHandlerContext) {
        let now = NIODeadline.now()
        expires = now + delay
        schedule(at: min(now + delay, now + limits.readTimeout), context)
    }

    /// A timer that is set for earlier looks again when it fires: one timer serves many requests.
    private func schedule(at moment: NIODeadline, _ context: ChannelHandlerContext) {
        if timer != nil, timerFires <= moment { return }
        guard context.channel.isActive else { return }
        timer?.cancel()
        timerFires = moment
        timer = context.eventLoop.assumeIsolated().scheduleTask(deadline: moment) {
            self.timer = nil
            guard let expires = self.expires else { return }
            if expires > .now() { return self.schedule(at: expires, context) }
            self.expired(context)
        }
    }

    private func expired(_ context: ChannelHandlerContext) {
        expires = nil
        switch reading {
        case .head: fail(.headTimeout, context)
        case .body where !isReadWanted:
            // It is not the client who is slow: the handler has not taken what there is.
            expire(in: limits.readTimeout, context)
        case .body: fail(.bodyTimeout, context)
        case .idle, .paused, .discarding: context.close(mode: .all, promise: nil)
        }
    }
}
