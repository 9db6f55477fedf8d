public import ApusPrimitives

/// Substitutes a degraded result when a call fails, and counts how often that happens.
public struct Fallback: Hashable, Sendable {
    /// The name that identifies this fallback in the errors that it throws.
    public let name: String
    /// Calls that succeeded.
    public private(set) var full = 0
    /// Calls that returned the fallback's result.
    public private(set) var degraded = 0
    /// Calls that returned no result.
    public private(set) var failed = 0

    /// How a call ended.
    public enum Outcome: Hashable, Sendable {
        case full, degraded, failed
    }

    public init(_ name: String = "fallback") {
        self.name = name
    }

    public mutating func record(_ outcome: Outcome) {
        switch outcome {
        case .full: full += 1
        case .degraded: degraded += 1
        case .failed: failed += 1
        }
    }

    /// The share of results that were degraded: 0 to 1, and 0 before the first result.
    package var degradedShare: Double {
        let answers = full + degraded
        return answers == 0 ? 0 : Double(degraded) / Double(answers)
    }

    /// Returns whether a fallback handles `error` by default, which is true for every error except a cancellation.
    public static func answers(_ error: any Error) -> Bool {
        !(error is CancellationError)
    }

    func error(_ second: any Error, after first: any Error) -> ResilienceError {
        ResilienceError(
            code: .fallbackFailed, message: "the call failed, and so did its fallback: \(ErrorText.describe(second))",
            policy: name,
            retryAfter: (first as? ResilienceError)?.retryAfter, cause: first)
    }
}

extension ResilienceError.Code {
    /// The call failed and its fallback did too; `cause` is the error of the call.
    public static let fallbackFailed = ResilienceError.Code(rawValue: "fallback-failed")
}

extension Locked where State == Fallback {
    /// Calls `body`, and passes its error to `fallback` if it throws.
    ///
    /// - Parameter answers: whether the fallback handles this error; other errors are rethrown.
    /// - Throws: an error of `body` that the fallback does not handle. An error of `fallback` itself becomes a
    ///   `ResilienceError` with the code `.fallbackFailed`, unless it is a `CancellationError`.
    public func run<Value>(
        answers: (any Error) -> Bool = Fallback.answers, _ body: () async throws -> Value,
        fallback: (_ error: any Error) async throws -> Value
    ) async throws -> Degradable<Value> {
        let failure: any Error
        do {
            let value = try await body()
            withLock { $0.record(.full) }
            return .full(value)
        } catch {
            failure = error
        }
        do {
            guard answers(failure) else { throw failure }
            do {
                let value = try await fallback(failure)
                withLock { $0.record(.degraded) }
                return .degraded(value, because: failure)
            } catch let second where !(second is CancellationError) {
                throw withLock { $0.error(second, after: failure) }
            }
        } catch {
            withLock { $0.record(.failed) }
            throw error
        }
    }
}
