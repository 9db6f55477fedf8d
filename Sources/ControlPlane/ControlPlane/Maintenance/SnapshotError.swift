import ApusBolt

/// The error for a snapshot file that is invalid or cannot be restored.
package struct SnapshotError: Error, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) {
        self.description = "snapshot: \(description)"
    }

    static func mapping<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as BoltError {
            throw SnapshotError(error.description)
        }
    }
}
