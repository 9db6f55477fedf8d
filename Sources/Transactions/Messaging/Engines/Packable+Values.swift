package import ApusPrimitives
import ApusResilience
import Foundation

extension Message: Packable {
    package init(from reader: inout ByteReader) throws {
        try self.init(
            id: reader.unpack() as String, key: reader.unpack(), body: Array(reader.read(raw: reader.unpack())),
            headers: reader.unpack(), notBefore: UnixTime?(from: &reader).map(Date.init(unixTime:)))
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(id, key, body.count)
        writer.write(raw: body)
        writer.pack(headers, notBefore?.unixTime)
    }
}

extension Topic: Packable {
    package init(from reader: inout ByteReader) throws {
        try self.init(reader.unpack(), partitions: reader.unpack(), maxAge: reader.unpack(), maxBytes: reader.unpack())
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(name, partitions)
        writer.pack(maxAge, maxBytes)
    }
}

extension ConsumerGroup: Packable {
    package init(from reader: inout ByteReader) throws {
        try self.init(reader.unpack(), topic: reader.unpack(), ackTimeout: reader.unpack())
        retry = try RetryPolicy(
            maxAttempts: reader.unpack(), baseDelay: reader.unpack(), multiplier: Double(bitPattern: reader.read()),
            maxDelay: reader.unpack(), jitter: RetryPolicy.Jitter(rawValue: reader.unpack()) ?? .none)
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(name, topic, ackTimeout)
        writer.pack(retry.maxAttempts, retry.baseDelay)
        writer.write(retry.multiplier.bitPattern)
        writer.pack(retry.maxDelay, retry.jitter.rawValue)
    }
}

extension Delivery.Tag: Packable {
    package init(from reader: inout ByteReader) throws {
        try self.init(message: reader.unpack(), delivery: reader.unpack())
    }

    package func pack(into writer: inout ByteWriter) { writer.pack(message, delivery) }
}

extension Delivery: Packable {
    package init(from reader: inout ByteReader) throws {
        try self.init(
            message: reader.unpack(), partition: reader.unpack(), offset: reader.unpack(),
            time: Date(unixTime: reader.unpack()), attempt: reader.unpack(), tag: reader.unpack())
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(message, partition, offset)
        writer.pack(time.unixTime, attempt, tag)
    }
}

extension Verdict: Packable {
    package init(from reader: inout ByteReader) throws {
        switch try reader.unpack() as Int {
        case 0: self = .ack
        case 1: self = try .nack(delay: reader.unpack(), reason: reader.unpack())
        case 2: self = try .reject(reason: reader.unpack())
        default: throw reader.malformed(expected: "a verdict")
        }
    }

    package func pack(into writer: inout ByteWriter) {
        switch self {
        case .ack: writer.pack(0)
        case .nack(let delay, let reason): writer.pack(1, delay, MessageLimits.shortened(reason))
        case .reject(let reason): writer.pack(2, MessageLimits.shortened(reason))
        }
    }
}

extension ReplayStart: Packable {
    package init(from reader: inout ByteReader) throws {
        switch try reader.unpack() as Int {
        case 0: self = .beginning
        case 1: self = try .offset(reader.unpack())
        case 2: self = try .time(Date(unixTime: reader.unpack()))
        case 3: self = .end
        default: throw reader.malformed(expected: "the start of a replay")
        }
    }

    package func pack(into writer: inout ByteWriter) {
        switch self {
        case .beginning: writer.pack(0)
        case .offset(let offset): writer.pack(1, offset)
        case .time(let time): writer.pack(2, time.unixTime)
        case .end: writer.pack(3)
        }
    }
}
