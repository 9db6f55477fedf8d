import ApusApp
import ApusCache

extension Cache {
    /// - Throws: what the origin throws; `Problem` 503 when it is at its limit, or does not answer.
    func shown(_ key: String) async throws -> Value? {
        do {
            return try await value(for: key)
        } catch  where error is CacheError || error is ResilienceError {
            throw Problem.unavailable(
                "The \(name) cannot be read at the moment.", policy: "cache", retryAfter: .seconds(1))
        }
    }
}
