/// The metadata of a call: an ordered list of names and values, in which a name may repeat.
///
/// A name consists of lower-case letters, digits and `_-.`. A name that ends in `-bin` has a binary value; other values
/// are printable ASCII. Names that begin with `grpc-` or `:` are reserved, as are HTTP headers such as `content-type`.
/// Sending a reserved name fails, and received fields with such a name are left out of the metadata.
public struct GRPCMetadata: Sendable, Hashable {
    public enum Content: Sendable, Hashable {
        case text(String)
        case binary([UInt8])
    }

    public struct Entry: Sendable, Hashable {
        public let name: String
        public let value: Content
    }

    /// The entries, in the order in which they are sent.
    public internal(set) var entries: [Entry] = []

    public init() {}

    /// Appends a text value, and keeps existing values of that name. The name is converted to lower case.
    public mutating func add(_ text: String, for name: String) {
        entries.append(Entry(name: name.lowercased(), value: .text(text)))
    }

    /// Adds bytes, for a name that ends in `-bin`.
    public mutating func add(_ bytes: some Sequence<UInt8>, for name: String) {
        entries.append(Entry(name: name.lowercased(), value: .binary(Array(bytes))))
    }

    public mutating func removeAll(named name: String) {
        entries.removeAll { $0.name == name }
    }

    public mutating func append(contentsOf other: GRPCMetadata) {
        entries += other.entries
    }

    /// The first text value with this name, if any.
    public subscript(name: String) -> String? {
        for entry in entries where entry.name == name {
            if case .text(let text) = entry.value { return text }
        }
        return nil
    }

    /// The first binary value with this name, if any. The name ends in `-bin`.
    package subscript(binary name: String) -> [UInt8]? {
        for entry in entries where entry.name == name {
            if case .binary(let bytes) = entry.value { return bytes }
        }
        return nil
    }

    /// Returns all text values with this name, in order.
    public func texts(named name: String) -> [String] {
        entries.compactMap { entry in
            guard entry.name == name, case .text(let text) = entry.value else { return nil }
            return text
        }
    }

    public var isEmpty: Bool { entries.isEmpty }
    public var count: Int { entries.count }
}

extension GRPCMetadata: ExpressibleByDictionaryLiteral {
    public init(dictionaryLiteral elements: (String, String)...) {
        for (name, text) in elements { add(text, for: name) }
    }
}

extension GRPCMetadata: CustomStringConvertible {
    public var description: String {
        let pairs = entries.map { entry in
            switch entry.value {
            case .text(let text): "\(entry.name): \(text)"
            case .binary(let bytes): "\(entry.name): \(bytes.count) bytes"
            }
        }
        return "[" + pairs.joined(separator: ", ") + "]"
    }
}
