/// A session's progress in one store, as a position for each source of writes. Keep one token for each store.
///
/// Its text (`description`) fits a header or a cookie, so a session can go on in another process.
public struct SessionToken: Hashable, Sendable, LosslessStringConvertible {
    /// The maximum number of sources in the text of a token.
    package static let maxSources = 512

    /// By the name of the source: letters, digits and `-`. Positions are not negative.
    public private(set) var positions: [String: Int64]

    /// Without positions, the token is that of a session that has written nothing.
    public init(_ positions: [String: Int64] = [:]) {
        self.positions = positions
    }

    /// Returns nil if the text is not a valid token.
    public init?(_ description: String) {
        positions = [:]
        guard !description.isEmpty else { return }
        let entries = description.split(separator: "_", maxSplits: Self.maxSources, omittingEmptySubsequences: false)
        guard entries.count <= Self.maxSources else { return nil }
        for entry in entries {
            let halves = entry.split(separator: ".", maxSplits: 2, omittingEmptySubsequences: false)
            guard halves.count == 2, (1...64).contains(halves[0].utf8.count),
                halves[0].allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }),
                let position = Int64(halves[1]), position >= 0,
                positions.updateValue(position, forKey: String(halves[0])) == nil
            else { return nil }
        }
    }

    public var description: String {
        positions.sorted { $0.key < $1.key }.map { "\($0.key).\($0.value)" }.joined(separator: "_")
    }

    /// Returns whether this token has reached `other` in every source.
    public func covers(_ other: SessionToken) -> Bool {
        other.positions.allSatisfy { positions[$0.key, default: 0] >= $0.value }
    }

    /// The token that stands for the writes of both.
    public func merging(_ other: SessionToken) -> SessionToken {
        SessionToken(positions.merging(other.positions, uniquingKeysWith: max))
    }
}
