import ApusCoordination
import ApusPrimitives
import ApusResilience
import ApusSQL

extension ConsistencyError {
    static func sessionLost(by engine: String) -> ConsistencyError {
        ConsistencyError(
            .tooStale, "\(engine) lacks writes of the session: it was restored, or the token is of another store")
    }
}

/// Calls an engine, and converts its timeouts and outages to `ConsistencyError.Code.unavailable`.
func reaching<Value: Sendable>(
    _ engine: String, within timeout: Duration, writing: Bool = false, _ call: @Sendable () async throws -> Value
) async throws -> Value {
    func unavailable(_ cause: any Error, mayHaveHappened: Bool) -> ConsistencyError {
        ConsistencyError(
            .unavailable, "\(engine) does not respond", retry: .after(.seconds(1)),
            mayHaveHappened: writing && mayHaveHappened, cause: cause)
    }
    do {
        return try await Deadline.within(timeout, call)
    } catch let error as ResilienceError where error.code == .deadlineExceeded {
        try Task.checkCancellation()
        throw unavailable(error, mayHaveHappened: true)
    } catch let error as CoordinationError where [.unavailable, .timeout, .overloaded].contains(error.code) {
        throw unavailable(error, mayHaveHappened: error.mayHaveHappened)
    } catch let error as SQLError where error.retry == .soon || error.code == .outcomeUnknown {
        throw unavailable(error, mayHaveHappened: error.code == .outcomeUnknown)
    }
}
