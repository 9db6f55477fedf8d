package struct RunAction: Hashable, Sendable, Codable {
    package enum Kind: String, Sendable, Codable {
        case retry, resume, resolve, signal, cancel

        package var pastTense: String {
            switch self {
            case .retry: "retried"
            case .resume: "resumed"
            case .resolve: "resolved"
            case .signal: "signalled"
            case .cancel: "cancelled"
            }
        }
    }

    package let kind: Kind
    /// The name of the step or signal that the request applies to, or the step from which a failed run
    /// resumes; nil if it applies to the whole run.
    package let step: String?

    package init(_ kind: Kind, step: String? = nil) {
        self.kind = kind
        self.step = step
    }
}

package struct RunRequest: Sendable, Codable {
    static let maxRequestIDBytes: Int = 128

    /// The idempotency key: repeating a request with the same ID has no further effect.
    package let requestID: String
    package let run: RunReference
    package let action: RunAction
    /// The JSON payload, if the action sends a signal.
    package let payload: String
    package let by: String
    package let reason: String
    /// The status without which the run rejects the request. A bulk action first lists the runs and then acts on them.
    /// It sets this, because a run may have moved on in between.
    package var requiredStatus: RunStatus?

    package init(requestID: String, run: RunReference, action: RunAction, payload: String, by: String, reason: String) {
        self.requestID = requestID
        self.run = run
        self.action = action
        self.payload = payload
        self.by = by
        self.reason = reason
    }

    var key: String { RunIntervention.keyPrefix + requestID }

    func validate(maxPayloadBytes: Int) throws(SagaError) {
        try SagaStepRecord.Intervention.validate(person: by, reason: reason)
        guard (1...Self.maxRequestIDBytes).contains(requestID.utf8.count) else {
            throw SagaError(.invalidArgument, "the request ID must have 1 to \(Self.maxRequestIDBytes) bytes")
        }
        guard payload.utf8.count <= maxPayloadBytes else {
            throw SagaError(
                .invalidArgument, "the payload has \(payload.utf8.count) bytes, and may have \(maxPayloadBytes)")
        }
    }

    func check(_ status: @autoclosure () throws -> RunStatus) throws {
        guard let requiredStatus, try status() != requiredStatus else { return }
        throw SagaError(.wrongPhase, "the \(run.type.rawValue) \(run.id) is no longer \(requiredStatus.rawValue)")
    }

    func intervention(at now: Int64) -> RunIntervention {
        RunIntervention(action: action, by: by, reason: reason, at: now)
    }
}

/// A request to pause or unpause a kind of job or workflow. Repeating it has no further effect.
package struct RunPauseRequest: Sendable, Codable {
    package let kind: String
    package let isPaused: Bool
    package let by: String

    package init(kind: String, isPaused: Bool, by: String) {
        self.kind = kind
        self.isPaused = isPaused
        self.by = by
    }
}

/// The record of an operator's action on a run.
///
/// The record is stored in the run's signal table, so that it is purged or moved together with the run, and is not
/// overwritten when the run is saved. Its key begins with `keyPrefix`, which sets it apart from real signals.
package struct RunIntervention: Hashable, Sendable, Codable {
    static let keyPrefix: String = "apus.intervention/"
    /// The maximum number of records for each run. Beyond it, the oldest is deleted.
    static let maxKept: Int = 100

    package let action: RunAction
    package let by: String
    package let reason: String
    /// The time of the action, in milliseconds since 1970.
    package let at: Int64
}
