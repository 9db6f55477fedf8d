import NIOCore

/// The codec of a connection, for either side.
enum NetRPCCodec {
    case gob(NetRPCGob)
    case json(NetRPCJSON)
    /// Taken out while it changes, so that its buffer is not copied.
    case busy

    mutating func append(_ bytes: ByteBuffer) {
        switch self {
        case .busy: break
        case .gob(var gob):
            self = .busy
            gob.append(bytes)
            self = .gob(gob)
        case .json(var json):
            self = .busy
            json.append(bytes)
            self = .json(json)
        }
    }

    /// The next message that has come whole, as one of the two makes it.
    ///
    /// - Throws: when the other side sends something else; the connection is lost then.
    mutating func next<Message>(
        gob makeOfGob: (NetRPCHeader, GobValue) -> Message, json makeOfJSON: ([UInt8]) throws -> Message
    ) throws -> Message? {
        switch self {
        case .busy: return nil
        case .gob(var gob):
            self = .busy
            defer { self = .gob(gob) }
            return try gob.next().map(makeOfGob)
        case .json(var json):
            self = .busy
            defer { self = .json(json) }
            return try json.next().map(makeOfJSON)
        }
    }

    /// Writes a call or an answer in gob; nothing in JSON, which has no state for that.
    mutating func write(_ header: NetRPCHeader, _ body: ByteBuffer?, to output: inout ByteBuffer) {
        guard case .gob(var gob) = self else { return }
        self = .busy
        gob.write(header, body, to: &output)
        self = .gob(gob)
    }
}
