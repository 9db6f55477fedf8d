import NIOCore

/// The server's state machine, without I/O. It decodes calls, and encodes their responses in any order.
///
/// The first bytes that the client sends, after an optional HTTP CONNECT handshake, select the codec: gob or JSON.
struct NetRPCServerState {
    /// Identifies a call when its response is written.
    enum Ticket: Sendable {
        case gob(NetRPCHeader)
        /// Holds the request's `id` as the client wrote it.
        case json(JSONFragment)
    }

    struct Call: Sendable {
        let ticket: Ticket
        let method: String
        let payload: any RPCPayload
        var error: NetRPCError?
        var authorization: [String] = []
    }

    let settings: NetRPCSettings
    /// The first bytes, buffered until they identify the codec.
    private var opening = ByteBuffer()
    private var isConnected = false
    private var codec: NetRPCCodec?
    private var output = ByteBuffer()
    private(set) var callsInFlight = 0
    /// Whether reading of calls has stopped, because of invalid input, a rejected CONNECT or a shutdown.
    private var isClosed = false
    private(set) var failure: String?

    init(settings: NetRPCSettings) { self.settings = settings }

    var takesCalls: Bool { callsInFlight < settings.maxCalls }
    var isOver: Bool { isClosed && callsInFlight == 0 }
    var heldBytes: Int { output.readableBytes }

    mutating func receive(_ bytes: ByteBuffer) {
        guard !isClosed else { return }
        if codec != nil {
            codec?.append(bytes)
            return
        }
        opening.writeImmutableBuffer(bytes)
        open()
    }

    mutating func endInput() { isClosed = true }

    mutating func next() -> Call? {
        guard takesCalls, !isClosed else { return nil }
        do {
            guard let call = try read() else { return nil }
            callsInFlight += 1
            return call
        } catch {
            failure = "\(error)"
            isClosed = true
            return nil
        }
    }

    private mutating func read() throws -> Call? {
        try codec?.next(
            gob: { header, value in
                Call(
                    ticket: .gob(header), method: header.method, payload: NetRPCGobPayload(value: value),
                    authorization: header.authorization.map { [$0] } ?? [])
            }, json: NetRPCJSON.call)
    }

    mutating func respond(_ ticket: Ticket, _ result: Result<ByteBuffer, NetRPCError>) {
        callsInFlight -= 1
        var result = result
        if heldBytes > settings.maxHeldBytes {
            result = .failure(NetRPCError("rpc: \(heldBytes) bytes of responses wait for this client to read them"))
        }
        switch ticket {
        case .json(let id): output.writeImmutableBuffer(NetRPCJSON.response(id: id, result))
        case .gob(var header):
            var body: ByteBuffer?
            header.error = ""
            switch result {
            case .success(let value): body = value
            case .failure(let error): header.error = error.text
            }
            codec?.write(header, body, to: &output)
        }
    }

    mutating func takeOutput() -> ByteBuffer? {
        guard output.readableBytes > 0 else { return nil }
        defer { output = ByteBuffer() }
        return output
    }

    private mutating func open() {
        guard let first = opening.getInteger(at: opening.readerIndex, as: UInt8.self) else { return }
        let second = opening.getInteger(at: opening.readerIndex + 1, as: UInt8.self)
        // Recognize gob by its first two bytes, which tell it apart from ASCII text. A long gob message starts with a
        // byte of at least 0x80. A short one starts with a one-byte length, followed by a byte of at least 0x7F.
        if first >= 0x80 || second.map({ $0 >= 0x7F }) == true {
            begin(.gob(NetRPCGob(isServer: true, maxBytes: settings.maxMessageBytes)))
        } else if second == nil {
            return
        } else if !isConnected, (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(first) {
            connect()
        } else {
            begin(.json(NetRPCJSON(maxBytes: settings.maxMessageBytes)))
        }
    }

    private mutating func begin(_ codec: NetRPCCodec) {
        self.codec = codec
        self.codec?.append(opening)
        opening = ByteBuffer()
    }

    private mutating func connect() {
        switch NetRPCConnect.response(opening) {
        case nil: break
        case .accepted(let response, let rest)?:
            output.writeString(response)
            (opening, isConnected) = (rest, true)
            open()
        case .rejected(let response)?:
            output.writeString(response)
            isClosed = true
        }
    }
}
