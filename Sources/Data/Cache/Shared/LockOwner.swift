import ApusPrimitives
import Foundation

/// The holder of a best-effort lock, or the leader of an election.
public struct LockOwner: Hashable, Sendable {
    private struct Stored: Codable {
        let holder: String
        let announcement: String?
        let id: String
    }

    /// The `holder` of its `BestEffortLockClient`, or the whole value if another program took the lock.
    public let holder: String
    /// The value that the candidate of an election announced.
    public let announcement: String?

    init(_ value: Bytes) {
        let stored = try? JSONDecoder().decode(Stored.self, from: Data(value.array))
        (holder, announcement) = (stored?.holder ?? value.text, stored?.announcement)
    }

    /// Returns the lock value for one attempt.
    static func uniqueValue(holder: String, announcement: String?) throws -> Bytes {
        Bytes(try JSONEncoder().encode(Stored(holder: holder, announcement: announcement, id: randomName())))
    }
}
