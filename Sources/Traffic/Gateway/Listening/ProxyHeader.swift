import ApusHTTP
import NIOCore

/// The header of HAProxy's PROXY protocol, versions 1 and 2, which precedes the client's first byte.
enum ProxyHeader: Equatable {
    case incomplete
    case invalid
    /// A valid header. `source` is the client's IP address; nil if there is none, as in a balancer's health check.
    case complete(length: Int, source: String?)

    /// The maximum length of a version 1 header, as the protocol specifies it.
    static let maxLineBytes = 107
    /// The maximum size of a version 2 header, with its extensions.
    static let maxBytes = 4096
    private static let signature = Array("\r\n\r\n\0\r\nQUIT\n".utf8)

    init(_ bytes: UnsafeRawBufferPointer) {
        if zip(bytes, "PROXY ".utf8).allSatisfy(==) {
            self = Self.line(bytes)
        } else {
            self = zip(bytes, Self.signature).allSatisfy(==) ? Self.binary(bytes) : .invalid
        }
    }

    private static func line(_ bytes: UnsafeRawBufferPointer) -> ProxyHeader {
        guard let end = bytes.prefix(maxLineBytes).firstIndex(of: ASCII.lineFeed) else {
            return bytes.count < maxLineBytes ? .incomplete : .invalid
        }
        guard bytes[end - 1] == ASCII.carriageReturn, bytes[..<(end - 1)].allSatisfy(ASCII.isFieldValue) else {
            return .invalid
        }
        let words = bytes[..<(end - 1)].split(separator: ASCII.space, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        if words[1] == "UNKNOWN" { return .complete(length: end + 1, source: nil) }
        guard words.count == 6, UInt16(words[4]) != nil, UInt16(words[5]) != nil,
            let source = try? SocketAddress(ipAddress: words[2], port: 0),
            (try? SocketAddress(ipAddress: words[3], port: 0))?.protocol == source.protocol,
            words[1] == (source.protocol == .inet ? "TCP4" : "TCP6")
        else { return .invalid }
        return .complete(length: end + 1, source: source.sourceAddress)
    }

    private static func binary(_ bytes: UnsafeRawBufferPointer) -> ProxyHeader {
        guard bytes.count >= 16 else { return .incomplete }
        let (local, proxied): (UInt8, UInt8) = (0x20, 0x21)
        let (command, family, transport) = (bytes[12], bytes[13] >> 4, bytes[13] & 15)
        let length = 16 + (Int(bytes[14]) << 8 | Int(bytes[15]))
        guard command == local || command == proxied, family <= 3, transport <= 2, length <= maxBytes else {
            return .invalid
        }
        guard bytes.count >= length else { return .incomplete }
        guard command == proxied, family == 1 || family == 2 else { return .complete(length: length, source: nil) }
        let size = family == 1 ? 4 : 16
        guard length >= 16 + 2 * size + 4 else { return .invalid }
        let source = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: bytes[16..<(16 + size)]), port: 0)
        return .complete(length: length, source: source?.sourceAddress)
    }
}

/// Reads and strips the PROXY protocol header. The connection is closed if the header is invalid or does not arrive
/// within `headerTimeout`.
final class ProxyHeaderReader: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private var client: ClientHandler?
    private var inbound = ByteBuffer()

    init(for client: ClientHandler) {
        self.client = client
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let client else { return context.fireChannelRead(data) }
        inbound.appendInput(unwrapInboundIn(data))
        switch inbound.withUnsafeReadableBytes(ProxyHeader.init) {
        case .incomplete: break
        case .invalid: client.abort()
        case .complete(let length, let source):
            let listener = client.worker.settings.listeners.first { $0.name == client.peer.listener }
            guard listener?.acceptsProxyHeader(from: client.peer.address) == true else { return client.abort() }
            if source != nil {
                client.peer.proxied = ProxiedConnection(Array(inbound.readableBytesView.prefix(length)))
            }
            var rest = inbound
            (self.client, inbound) = (nil, ByteBuffer())
            rest.moveReaderIndex(forwardBy: length)
            if let source { client.peer.address = source }
            client.identified()
            if rest.readableBytes > 0, context.channel.isActive { context.fireChannelRead(NIOAny(rest)) }
        }
    }
}
