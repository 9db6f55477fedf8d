import TestSupport
import Testing

/// Sends GETs one after another on an HTTP/2 connection without TLS.
struct HTTP2Client {
    private static let frameHeaderBytes = 9
    private static let dataType: UInt8 = 0
    private static let headersType: UInt8 = 1
    private static let endStream: UInt8 = 1
    private static let endHeaders: UInt8 = 4

    let connection: RawConnection
    private var nextStream: UInt32 = 1
    private var consumedBytes = 0
    private var fields: [UInt8]

    init(_ client: CrowdedClient) async throws {
        connection = try await RawConnection.connect(port: client.port)
        try await connection.send(RawFrames.preface + RawFrames.settings)
        fields = RawFrames.indexedField(":authority", "127.0.0.1:\(client.port)")
        fields += RawFrames.indexedField("authorization", "Bearer \(try #require(client.token))")
    }

    /// Returns the body of the response.
    mutating func get(_ path: String) async throws -> String {
        let stream = nextStream
        // These are the entries of HPACK's static table for the method GET and the scheme http.
        let block: [UInt8] = [0x82, 0x86] + RawFrames.field(":path", path) + fields
        let flags = Self.endStream | Self.endHeaders
        try await connection.send(RawFrames.frame(Self.headersType, flags: flags, stream: stream, block))
        var body: [UInt8] = []
        try await eventually {
            for frame in RawFrames.parse(Array(connection.received[consumedBytes...])) {
                consumedBytes += Self.frameHeaderBytes + frame.payload.count
                guard frame.stream == stream else { continue }
                if frame.type == Self.dataType { body += frame.payload }
                if frame.flags & Self.endStream != 0 { return true }
            }
            return false
        }
        if stream == 1 { try await connection.send(RawFrames.settingsAck) }
        nextStream += 2
        // As real clients do, further requests refer to the two entries that the first has added to the dynamic table.
        fields = [0x80 | 63, 0x80 | 62]
        return String(decoding: body, as: UTF8.self)
    }
}
