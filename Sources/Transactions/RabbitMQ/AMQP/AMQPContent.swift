import ApusMessaging
import Foundation
import NIOCore

/// A message as AMQP carries it, always persistent.
struct AMQPContent: Sendable {
    private static let keyHeader = "apus-key"
    static let timeHeader = "apus-time-ms"

    var exchange = ""
    var routingKey = ""
    var id = ""
    var headers = AMQPTable()
    var body: [UInt8] = []

    init() {}

    init(_ message: Message, exchange: String, routingKey: String) {
        (self.exchange, self.routingKey, id, body) = (exchange, routingKey, message.id, message.body)
        headers = message.headers.mapValues(AMQPField.text)
        headers[Self.keyHeader] = message.key.map(AMQPField.text)
        time = max(Date(), message.notBefore ?? .distantPast)
    }

    var message: Message {
        var own = headers.filter { !MessageLimits.isReserved(header: $0.key) }.compactMapValues(\.text)
        // The server itself dead-letters messages that a foreign consumer rejects, or that exceed the topic's age.
        if let cause = headers["x-first-death-reason"]?.text, exchange.hasSuffix(":dead") {
            own[Message.reasonHeader] = own[Message.reasonHeader] ?? cause
        }
        return Message(id: id, key: headers[Self.keyHeader]?.text, body: body, headers: own)
    }

    var byteCount: Int { headers.reduce(64 + body.count) { $0 + $1.key.utf8.count + ($1.value.text?.utf8.count ?? 0) } }

    func delivery(partition: Int, attempts: Int, number: Int) -> Delivery {
        Delivery(
            message: message, partition: partition, offset: nil, time: time, attempt: attempts,
            tag: .init(message: number))
    }

    var time: Date {
        get { headers[Self.timeHeader]?.integer.map(Date.init(unixTime:)) ?? Date() }
        set { headers[Self.timeHeader] = .integer(newValue.unixTime) }
    }

    /// The properties of the class `basic` that are text, by their flag; a `Message` has them as headers.
    private static let properties = [15: "content-type", 14: "content-encoding", 10: "correlation-id", 9: "reply-to"]

    func write(to buffer: inout ByteBuffer, on channel: UInt16, isMandatory: Bool, frameBytes: Int) {
        buffer.write(
            .publish, [.reserved, .name(exchange), .name(routingKey), .bits(isMandatory ? 1 : 0)], on: channel)
        var (table, texts) = (headers, [7: id])
        for (bit, name) in Self.properties where table[name]?.text?.utf8.count ?? .max < 256 {
            texts[bit] = table.removeValue(forKey: name)?.text
        }
        buffer.writeFrame(.header, on: channel) { buffer in
            let flags = texts.keys.reduce(UInt16(0x3000)) { $0 | 1 << $1 }
            buffer.writeMultipleIntegers(UInt16(60), UInt16(0), UInt64(body.count), flags)
            for bit in (7...15).reversed() {
                if let text = texts[bit] { buffer.writeShort(text) }
                if bit == 13 { buffer.write(table) }
                if bit == 12 { buffer.writeInteger(UInt8(2)) }
            }
        }
        let part = frameBytes - AMQPFrame.overheadBytes
        for start in stride(from: 0, to: body.count, by: part) {
            buffer.writeFrame(.body, on: channel) { $0.writeBytes(body[start...].prefix(part)) }
        }
    }

    /// - Returns: the length of the body that follows.
    mutating func read(header: inout ByteBuffer) throws -> Int {
        try header.number(UInt32.self)
        let (length, flags) = try (header.number(UInt64.self), header.number(UInt16.self))
        for bit in (7...15).reversed() where flags & 1 << bit != 0 {
            switch bit {
            case 13: headers.merge(try header.table()) { property, _ in property }
            case 12, 11: try header.number(UInt8.self)
            case 7: id = try header.text()
            default:
                let text = try header.text()
                if let name = Self.properties[bit] { headers[name] = .text(text) }
            }
        }
        return length
    }
}
