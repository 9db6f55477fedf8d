import NIOCore

enum NetRPCCodec {
    case gob(NetRPCGob)
    case json(NetRPCJSON)
    /// A placeholder while a method mutates the codec. If `self` still held the codec, copy-on-write would copy its
    /// buffer at each mutation.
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

    /// Returns the next complete message, built by `makeOfGob` or `makeOfJSON`. An error makes the connection unusable.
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

    /// Writes a gob request or response. It does nothing for JSON, where callers use `NetRPCJSON`'s static methods.
    mutating func write(_ header: NetRPCHeader, _ body: ByteBuffer?, to output: inout ByteBuffer) {
        guard case .gob(var gob) = self else { return }
        self = .busy
        gob.write(header, body, to: &output)
        self = .gob(gob)
    }
}
