import ApusPrimitives
import Foundation

/// Who holds a best-effort lock, or leads an election.
public struct LockOwner: Hashable, Sendable {
    private struct Stored: Codable {
        let holder: String
        let announcement: String?
        let id: String
    }

    /// The name that its `BestEffortLockClient` was given; of a lock that another program took, the whole value.
    public let holder: String
    /// What a candidate of an election announced.
    public let announcement: String?

    init(_ value: Bytes) {
        let stored = try? JSONDecoder().decode(Stored.self, from: Data(value.array))
        (holder, announcement) = (stored?.holder ?? value.text, stored?.announcement)
    }

    /// What one attempt stores as the lock's value.
    static func uniqueValue(holder: String, announcement: String?) throws -> Bytes {
        Bytes(try JSONEncoder().encode(Stored(holder: holder, announcement: announcement, id: randomName())))
    }
}
