import Foundation

/// A statement's observation of a key, and whether it then appended to that key.
///
/// The value of a key is the list of the transactions that have written it, and its version is the length of that list.
struct Step: Codable, Equatable, Sendable {
    let key: Int
    /// The versions that would explain the statement's result. They include the transaction's own writes.
    var versions: ClosedRange<Int> = 0...Int.max
    /// The value, if the statement has read it.
    var writers: [Int]?
    var hasWritten: Bool = false
}

/// The outcome of a call, as its caller saw it.
struct Report: Codable, Sendable {
    enum Outcome: Codable, Sendable {
        /// It has the steps if the call returns them.
        case committed([Step]?)
        /// The body has thrown after these steps, perhaps because the key that it inserted was taken.
        case rejected([Step], takenKey: Int?)
        /// The call was cancelled, or its error promises that nothing was committed.
        case failed
        case unknown
        case unexpected(String)
    }

    let id: Int
    let outcome: Outcome
}

extension Encodable {
    var json: String { get throws { String(decoding: try JSONEncoder().encode(self), as: UTF8.self) } }
}

extension Decodable {
    init(json: String) throws { self = try JSONDecoder().decode(Self.self, from: Data(json.utf8)) }
}
