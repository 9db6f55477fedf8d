/// Consecutive attempts of a step that have failed with the same error. Times are in milliseconds since 1970.
package struct FailedAttempts: Hashable, Sendable, Codable {
    /// The maximum length of a step's `[FailedAttempts]`. The first entry and the newest ones are kept.
    static let maxKept: Int = 8

    package let isCompensation: Bool
    package let error: String
    /// The number of the first of these failed attempts. A step's attempts are numbered from 1.
    package let first: Int
    package var last: Int
    package let firstAt: Int64
    package var lastAt: Int64
}

extension [FailedAttempts] {
    func adding(_ attempt: Int, isCompensation: Bool = false, error: String, at now: Int64) -> [FailedAttempts] {
        var all: [FailedAttempts] = self
        if let last, last.isCompensation == isCompensation, last.error == error, last.last + 1 == attempt {
            all[count - 1].last = attempt
            all[count - 1].lastAt = now
            return all
        }
        if count >= FailedAttempts.maxKept { all.remove(at: 1) }
        all.append(
            FailedAttempts(
                isCompensation: isCompensation, error: error, first: attempt, last: attempt, firstAt: now, lastAt: now))
        return all
    }
}
