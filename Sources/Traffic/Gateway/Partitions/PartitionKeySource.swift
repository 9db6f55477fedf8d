import ApusJSON
import ApusText

/// The part of a request that contains its partition key.
///
/// The gateway uses the key only to choose an instance. The service must still read the key from the request, and check
/// that the caller may use that key.
public struct PartitionKeySource: Sendable, Hashable, CustomStringConvertible {
    private struct Claims: Decodable {
        let sub: String
    }

    private static let subjectStart: [UInt8] = Array(#""sub":""#.utf8)

    /// The name of the header; nil uses the subject of the token.
    private let header: String?

    /// Takes the key from the authenticated user, or else from the bearer token's unverified `sub` claim.
    public static let tokenSubject: PartitionKeySource = PartitionKeySource(header: nil)

    /// Takes the key from the first header with this name (case-insensitive). The route's header edits apply first.
    public static func header(_ name: String) -> PartitionKeySource { PartitionKeySource(header: name.lowercased()) }

    public var description: String { header.map { "the header \($0)" } ?? "the subject of the token" }

    func key(of request: Request) -> String? {
        let key: String? =
            if let header {
                request.headers(header).first
            } else {
                request.user ?? request.headers("authorization").first.flatMap(Self.subject)
            }
        return key?.isEmpty == false ? key : nil
    }

    private static func subject(of field: String) -> String? {
        let parts: [ArraySlice<UInt8>] = Array(field.utf8).split(separator: UInt8(ascii: "."), maxSplits: 2)
        guard parts.count == 3, let claims = Base64URL.decode(parts[1]) else { return nil }
        // Fast path: find the token's `sub` claim by searching for `"sub":"`, without parsing the JSON. The search is
        // reliable only if the JSON has no escapes, and no nested object that could have its own `sub` key.
        if !claims.dropFirst().contains(where: { $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "{") }),
            let start = claims.indices.first(where: { claims[$0...].starts(with: subjectStart) })
        {
            let value: ArraySlice<UInt8> = claims[(start + subjectStart.count)...].prefix { $0 != UInt8(ascii: "\"") }
            return String(decoding: value, as: UTF8.self)
        }
        return try? JSONCoding.decode(Claims.self, from: claims).sub
    }
}
