package import ApusPrimitives
package import NIOCore

extension HTTP2Connection {
    static var preface: StaticString { "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" }

    /// Accepts bytes from the transport. Drain `nextEvent` first, or the new bytes are copied behind the unread ones.
    package mutating func receive(_ bytes: ByteBuffer, now: MonotonicTime) {
        self.now = max(self.now, now.nanoseconds)
        guard phase != .ended else { return }
        if input.readableBytes == 0 {
            input = bytes
        } else {
            input.writeImmutableBuffer(bytes)
        }
    }

    /// Reports that the transport has closed in both directions.
    package mutating func transportClosed() {
        guard phase != .ended else { return }
        end(HTTP2Failure(.noError, "the transport was closed"))
    }

    /// Returns the next event, or nil if more bytes are needed.
    package mutating func nextEvent() -> HTTP2Event? {
        while true {
            if !events.isEmpty, let event = events.popFirst() {
                if case .closed(let stream, _) = event { streams.release(stream.slot) }
                return event
            }
            guard phase != .ended else { return nil }
            if let event = readFrames() { return event }
            if events.isEmpty { sendQueued() }
            if events.isEmpty { return nil }
        }
    }

    /// Reads frames until one yields an event. Returns nil if an event was queued instead, or if no frame is complete.
    private mutating func readFrames() -> HTTP2Event? {
        while phase != .ended, events.isEmpty {
            if data != nil {
                guard input.readableBytes > 0 || data!.left + data!.padding == 0 else { break }
                if let event = readData() { return event }
                continue
            }
            if phase == .preface {
                guard readPreface() else { break }
                continue
            }
            guard input.readableBytes >= HTTP2FrameHeader.size else { break }
            let header = input.withUnsafeReadableBytes { HTTP2FrameHeader($0) }
            guard header.length <= configuration.maxFrameSize else {
                fail(.frameSizeError, "frame larger than the limit (4.2)")
                break
            }
            if header.type == HTTP2FrameType.data, fragments == nil, phase == .open {
                let needed = HTTP2FrameHeader.size + (header.has(HTTP2Flags.padded) && header.length > 0 ? 1 : 0)
                guard input.readableBytes >= needed else { break }
                input.moveReaderIndex(forwardBy: HTTP2FrameHeader.size)
                beginData(header)
                continue
            }
            guard input.readableBytes >= HTTP2FrameHeader.size + header.length else { break }
            input.moveReaderIndex(forwardBy: HTTP2FrameHeader.size)
            let payload = input.readSlice(length: header.length)!
            if let event = readFrame(header, payload) { return event }
        }
        // Drop our reference, so that the transport can reuse its buffer.
        if input.readableBytes == 0 { input = ByteBuffer() }
        return nil
    }

    private mutating func readPreface() -> Bool {
        let preface = UnsafeRawBufferPointer(Self.preface)
        let count = min(input.readableBytes, preface.count)
        let matches = input.withUnsafeReadableBytes { $0[..<count].elementsEqual(preface[..<count]) }
        guard matches else {
            fail(.protocolError, "invalid connection preface (3.4)")
            return false
        }
        guard count == preface.count else { return false }
        input.moveReaderIndex(forwardBy: count)
        phase = .settings
        return true
    }

    private mutating func readFrame(_ header: HTTP2FrameHeader, _ payload: ByteBuffer) -> HTTP2Event? {
        if phase == .settings {
            guard header.type == HTTP2FrameType.settings, !header.has(HTTP2Flags.ack) else {
                return fail(.protocolError, "the first frame is not SETTINGS (3.4)")
            }
            phase = .open
            peer.maxConcurrentStreams = .max
        }
        if fragments != nil {
            guard header.type == HTTP2FrameType.continuation else {
                return fail(.protocolError, "another frame within a field block (6.10)")
            }
            return readContinuation(header, payload)
        }
        switch header.type {
        case HTTP2FrameType.headers: return readHeaders(header, payload)
        case HTTP2FrameType.windowUpdate: return readWindowUpdate(header, payload)
        case HTTP2FrameType.resetStream: return readReset(header, payload)
        case HTTP2FrameType.settings: return readSettings(header, payload)
        case HTTP2FrameType.ping: return readPing(header, payload)
        case HTTP2FrameType.goAway: return readGoAway(header, payload)
        case HTTP2FrameType.continuation: return fail(.protocolError, "CONTINUATION without a field block (6.10)")
        case HTTP2FrameType.pushPromise: return fail(.protocolError, "PUSH_PROMISE although push is disabled (6.6)")
        case HTTP2FrameType.priority: return readPriority(header)
        default: return ignored()
        }
    }

    /// PRIORITY is deprecated and ignored (RFC 9113, section 5.3.2), but its format is still checked (6.3).
    private mutating func readPriority(_ header: HTTP2FrameHeader) -> HTTP2Event? {
        guard header.streamID != 0 else { return fail(.protocolError, "PRIORITY on stream 0 (6.3)") }
        if header.length != 5 {
            if let slot = streams.slot(of: header.streamID) {
                breach(slot, .frameSizeError, "PRIORITY whose length is not 5 (6.3)")
            } else {
                return fail(.frameSizeError, "PRIORITY whose length is not 5 (6.3)")
            }
        }
        return ignored()
    }

    private mutating func ignored() -> HTTP2Event? {
        guards.ignored.take(now: now)
            ? nil : fail(.enhanceYourCalm, "too many PRIORITY or unknown frames: limits.ignored")
    }
}
