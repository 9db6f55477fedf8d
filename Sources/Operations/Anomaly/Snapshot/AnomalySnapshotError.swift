/// The reason why a snapshot of learned state cannot be restored.
public struct AnomalySnapshotError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The kind of error. Later releases may add codes.
    public struct Code: Hashable, Sendable {
        private let name: String

        /// The bytes are truncated, corrupted, or not a snapshot.
        public static let damaged = Code(name: "damaged")
        /// The snapshot is intact, but its format is one that this release does not read.
        package static let unsupportedVersion = Code(name: "unsupportedVersion")
    }

    public let code: Code
    public let description: String

    package init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }
}
