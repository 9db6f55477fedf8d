import ApusPrimitives
import Foundation

/// What the attempts of one call show about whether the server has carried out the request.
struct OutboundAttempts {
    /// The attempts that may have reached the server.
    var sent: Int = 0
    /// Those that got 429, and so were not carried out.
    var throttled: Int = 0
    /// Those that got a status of 500 or more, which may come from a proxy while the server still works.
    var failed: Int = 0
    /// Those that got 409, and so began no new work.
    var conflicts: Int = 0

    /// Whether an attempt may have reached the server, and has neither been throttled nor failed.
    var hasUnresolved: Bool { sent > throttled + failed }

    /// The number of attempts on which the server may have begun to work.
    var begun: Int { sent - throttled }
}

/// The idempotency keys of recent calls that ended without a result. A job or a saga repeats such a call, and may then
/// get a 409 for its first attempt, because the server still works on the earlier call.
struct UnresolvedKeys {
    static let dependency: Dependency<Locked<Self>> = Dependency("apus.http") { _ in Locked(Self()) }
    private static let maxKeys: Int = 1_024
    /// After this time, a 409 is taken for the stored result of the request.
    private static let lifetime: Duration = .seconds(3_600)

    /// The oldest is first. They hold hashes, because keys can be long.
    private var entries: [(hash: Int, expires: MonotonicTime)] = []

    func contains(_ request: OutboundRequest, at now: MonotonicTime) -> Bool {
        let hash: Int = Self.hash(of: request)
        return entries.contains { $0.hash == hash && $0.expires > now }
    }

    /// Returns whether the server may still work on an earlier call with the key of `request`.
    ///
    /// Work that runs again may have made that call in another process. Such a key counts until its own entry has
    /// expired, so that a 409 which is the server's result reaches the caller in the end.
    func mayBeInProgress(_ request: OutboundRequest, isRepeatedWork: Bool, at now: MonotonicTime) -> Bool {
        let hash: Int = Self.hash(of: request)
        guard let newest = entries.last(where: { $0.hash == hash }) else { return isRepeatedWork }
        return newest.expires > now
    }

    /// - Parameter renews: whether an entry that has expired begins anew. Polling alone must not prolong the wait.
    mutating func insert(_ request: OutboundRequest, at now: MonotonicTime, renews: Bool = true) {
        guard !contains(request, at: now) else { return }
        let hash: Int = Self.hash(of: request)
        guard renews || !entries.contains(where: { $0.hash == hash }) else { return }
        if entries.count == Self.maxKeys { entries.removeFirst() }
        entries.append((hash, now + Self.lifetime))
    }

    private static func hash(of request: OutboundRequest) -> Int {
        [request.url, request.headers["idempotency-key"]].hashValue
    }
}

extension OutboundResponse {
    /// The words by which the IETF's draft of `Idempotency-Key`, Stripe and others say that a request is in progress.
    private static let progressWords: [String] = [
        "request is outstanding", "key_in_use", "in progress", "in-progress", "in_progress", "being processed",
    ]
    private static let maxSearchedBytes: Int = 2_048

    /// Returns whether this is the 409 with which a server says that it still works on a request with the same key.
    ///
    /// - Parameter isRepetition: whether the server may have got the key before. If so, any 409 counts, unless it is
    ///   marked as the stored result.
    func isInProgress(isRepetition: Bool) -> Bool {
        guard status == 409, headers["idempotent-replayed"] != "true" else { return false }
        if isRepetition || headers["retry-after"] != nil { return true }
        let text: String = String(decoding: body.prefix(Self.maxSearchedBytes), as: UTF8.self).lowercased()
        return Self.progressWords.contains { text.contains($0) }
    }
}
