import ApusMessaging
import NIOCore

typealias AMQPTable = [String: AMQPField]

/// A value in a table, with RabbitMQ's type letters (its errata to AMQP 0-9-1, section 3).
enum AMQPField: Sendable, Equatable, ExpressibleByStringInterpolation {
    case text(String)
    case integer(Int)
    case flag(Bool)
    case table(AMQPTable)

    init(stringLiteral text: String) { self = .text(text) }

    var text: String? {
        switch self {
        case .text(let text): text
        case .integer(let number): String(number)
        case .flag(let flag): String(flag)
        case .table: nil
        }
    }

    var integer: Int? { if case .integer(let number) = self { number } else { nil } }
}

extension ByteBuffer {
    mutating func writeShort(_ text: String) {
        let bytes = text.utf8.prefix(255)
        writeInteger(UInt8(bytes.count))
        writeBytes(bytes)
    }

    /// Writes what `body` writes, prefixed with its 32-bit length.
    mutating func writeLong(_ body: (inout ByteBuffer) -> Void) {
        let start = writerIndex
        writeInteger(UInt32(0))
        body(&self)
        setInteger(UInt32(writerIndex - start - 4), at: start)
    }

    mutating func write(_ table: AMQPTable) {
        writeLong { buffer in
            for (name, field) in table.sorted(by: { $0.key < $1.key }) {
                buffer.writeShort(name)
                switch field {
                case .integer(let number): buffer.writeMultipleIntegers(UInt8(ascii: "l"), Int64(number))
                case .flag(let flag): buffer.writeMultipleIntegers(UInt8(ascii: "t"), UInt8(flag ? 1 : 0))
                case .text(let text):
                    buffer.writeString("S")
                    buffer.writeLong { $0.writeString(text) }
                case .table(let inner):
                    buffer.writeString("F")
                    buffer.write(inner)
                }
            }
        }
    }

    @discardableResult
    mutating func number<Number: FixedWidthInteger>(_ type: Number.Type) throws -> Int {
        guard let number = readInteger(as: type) else { throw MessagingError.malformedFrame }
        return Int(truncatingIfNeeded: number)
    }

    @discardableResult
    mutating func text(_ length: (some FixedWidthInteger).Type = UInt8.self) throws -> String {
        String(buffer: try slice(number(length)))
    }

    /// Reads the scalar fields of a table. Arrays, tables, decimals and voids are skipped.
    mutating func table() throws -> AMQPTable {
        var (fields, table) = (try slice(number(UInt32.self)), AMQPTable())
        while fields.readableBytes > 0 {
            let name = try fields.text()
            table[name] = try fields.scalar()
        }
        return table
    }

    private mutating func scalar() throws -> AMQPField? {
        switch Unicode.Scalar(UInt8(try number(UInt8.self))) {
        case "t": return .flag(try number(UInt8.self) != 0)
        case "b": return .integer(try number(Int8.self))
        case "B": return .integer(try number(UInt8.self))
        case "s": return .integer(try number(Int16.self))
        case "u": return .integer(try number(UInt16.self))
        case "I": return .integer(try number(Int32.self))
        case "i": return .integer(try number(UInt32.self))
        case "l", "L", "T": return .integer(try number(Int64.self))
        case "f": return "\(Float(bitPattern: UInt32(try number(UInt32.self))))"
        case "d": return "\(Double(bitPattern: UInt64(truncatingIfNeeded: try number(UInt64.self))))"
        case "S", "x": return .text(try text(UInt32.self))
        case "A", "F": _ = try slice(number(UInt32.self))
        case "D": _ = try slice(5)
        case "V": break
        default: throw MessagingError.malformedFrame
        }
        return nil
    }

    private mutating func slice(_ length: Int) throws -> ByteBuffer {
        guard let slice = readSlice(length: length) else { throw MessagingError.malformedFrame }
        return slice
    }
}

extension MessagingError {
    static let malformedFrame = MessagingError(.unavailable, "the received data is not AMQP 0-9-1")
}
