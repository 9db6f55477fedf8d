import ApusApp
import ApusCache

extension Cache {
    /// - Throws: the origin's error, or `Problem` 503 if the origin is overloaded or does not respond.
    func shown(_ key: String) async throws -> Value? {
        do {
            return try await value(for: key)
        } catch  where error is CacheError || error is ResilienceError {
            throw Problem.unavailable(
                "The \(name) cannot be read at the moment.", policy: "cache", retryAfter: .seconds(1))
        }
    }
}
