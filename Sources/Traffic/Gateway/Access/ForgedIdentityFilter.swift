import ApusHTTP
import NIOCore

/// Removes the identity headers, such as `apus-user`, from a client's request, so that a client cannot forge them.
/// Routes without access rules need this filter too, since they can lead to a service that trusts those headers.
struct ForgedIdentityFilter: RequestFilter {
    private let names: [[UInt8]]
    private let trailerNames: [String]

    /// - Parameter names: the header names. A name may begin or end with the wildcard `*`.
    init(_ names: Set<String>) {
        self.names = names.map { $0.utf8.map(Self.fold) }
        trailerNames = names.flatMap { [$0, $0.replacing("-", with: "_")] }
    }

    func inspect(_ request: Request) -> Verdict {
        let forged = request.head.bytes.withUnsafeReadableBytes { bytes in
            request.head.fields.compactMap { isReserved(bytes[$0.name]) ? bytes[$0.name].text : nil }
        }
        if !forged.isEmpty { request.edit(HeadEdits(remove: forged)) }
        request.editedNames += trailerNames
        return .pass
    }

    private func isReserved(_ name: UnsafeRawBufferPointer) -> Bool {
        let (folded, star) = (name.lazy.map(Self.fold), UInt8(ascii: "*"))
        return names.contains { pattern in
            if pattern.last == star { return folded.starts(with: pattern.dropLast()) }
            if pattern.first == star { return folded.reversed().starts(with: pattern.dropFirst().reversed()) }
            return pattern.count == name.count && pattern.elementsEqual(folded)
        }
    }

    /// Normalizes a byte of a header name for comparison: lowercases it, and maps `_` and `.` to `-`. This is needed
    /// because CGI servers treat `Apus_User` and `apus-user` as the same header.
    static func fold(_ byte: UInt8) -> UInt8 {
        byte == UInt8(ascii: "_") || byte == UInt8(ascii: ".") ? UInt8(ascii: "-") : byte | 0x20
    }
}
