import ApusPrimitives

/// How far a replicated store of this site lags behind its peers, and they behind it.
public struct ReplicationProgress: Sendable, Codable, Equatable {
    public struct Peer: Sendable, Equatable {
        public var name: String
        /// The time since this process last reached the end of the peer's changes; nil: never.
        public var age: Duration?

        public init(name: String, age: Duration? = nil) {
            (self.name, self.age) = (name, age)
        }
    }

    /// The maximum number of keys in `uncopied`.
    package static let maxNamedKeys = 100

    public var store: String
    public var peers: [Peer]
    /// The number of keys whose last change here no peer is known to have.
    public var uncopiedCount: Int
    /// The first of those keys, at most `maxNamedKeys`.
    public var uncopied: [String]

    public init(store: String, peers: [Peer] = [], uncopiedCount: Int = 0, uncopied: [String] = []) {
        (self.store, self.peers, self.uncopiedCount, self.uncopied) = (store, peers, uncopiedCount, uncopied)
    }
}

/// The age is written as whole `ageMilliseconds`.
extension ReplicationProgress.Peer: Codable {
    private enum CodingKeys: CodingKey { case name, ageMilliseconds }

    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        name = try container.decode(String.self, forKey: .name)
        age = try container.decodeIfPresent(Int64.self, forKey: .ageMilliseconds).map { .milliseconds($0) }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(name, forKey: .name)
        try container.encodeIfPresent(age.map { $0.milliseconds }, forKey: .ageMilliseconds)
    }
}
