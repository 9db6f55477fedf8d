import ApusText
import Foundation

extension GRPCMetadata {
    /// The overhead per header field, in bytes, that counts towards the header size limit (RFC 9113, 6.5.2).
    static let entryOverhead = 32

    static func isReserved(_ name: String) -> Bool {
        switch name {
        case "te", "content-type", "user-agent", "connection", "keep-alive", "proxy-connection", "transfer-encoding",
            "upgrade", "host", "content-length":
            true
        default: name.hasPrefix("grpc-") || name.hasPrefix(":")
        }
    }

    /// Validates outgoing metadata.
    ///
    /// - Throws: `.internalError` for an invalid entry, or `.resourceExhausted` above `limitBytes`.
    func check(limitBytes: Int) throws(GRPCError) {
        var size = 0
        for entry in entries {
            let name = entry.name
            size += name.utf8.count + Self.entryOverhead
            if Self.isReserved(name) { throw Self.invalid("the name '\(name)' is reserved") }
            guard !name.isEmpty, name.utf8.allSatisfy(Self.isNameByte) else {
                throw Self.invalid("'\(name)' is not a valid metadata name")
            }
            switch entry.value {
            case .text(let text):
                if name.hasSuffix("-bin") { throw Self.invalid("'\(name)' takes bytes, not text") }
                guard Self.isText(text) else {
                    throw Self.invalid("the value of '\(name)' is not printable ASCII; use a name that ends in -bin")
                }
                size += text.utf8.count
            case .binary(let bytes):
                guard name.hasSuffix("-bin") else {
                    throw Self.invalid("the name '\(name)' must end in -bin, because its value is binary")
                }
                size += (bytes.count * 4 + 2) / 3
            }
        }
        guard size <= limitBytes else {
            throw GRPCError(
                .resourceExhausted, "metadata of \(size) bytes, above the limit of \(limitBytes)", reach: .notSent)
        }
    }

    /// Adds a received header field. Returns false if a binary value is not valid Base64. One `-bin` field may hold
    /// several values, separated by commas.
    ///
    /// Fields that are valid in HTTP but not in gRPC are dropped, so a handler can echo the metadata it receives.
    mutating func receive(name: String, value: String) -> Bool {
        guard !Self.isReserved(name), name.utf8.allSatisfy(Self.isNameByte) else { return true }
        guard name.hasSuffix("-bin") else {
            guard Self.isText(value) else { return true }
            entries.append(Entry(name: name, value: .text(value)))
            return true
        }
        for part in value.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false) {
            guard let bytes = Data(strictBase64: part) else { return false }
            entries.append(Entry(name: name, value: .binary(Array(bytes))))
        }
        return true
    }

    /// Returns whether `text` is gRPC's "ASCII-Value": spaces and visible characters.
    static func isText(_ text: String) -> Bool {
        text.utf8.allSatisfy { (0x20...0x7E).contains($0) }
    }

    private static func invalid(_ message: String) -> GRPCError {
        GRPCError(.internalError, message, reach: .notSent)
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"),
            UInt8(ascii: "-"), UInt8(ascii: "."):
            true
        default: false
        }
    }
}
