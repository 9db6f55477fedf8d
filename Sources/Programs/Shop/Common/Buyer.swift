import ApusApp

/// A user, as the input of a method that runs in that user's partition.
struct Buyer: Codable, Hashable, Sendable, UserKeyed {
    let userID: String

    var userKey: String { userID }
}
