public import ApusTransactions
import Foundation

/// A service, in any language, that carries out a step of a saga or a branch of a TCC. docs/guides/transactions/participants.md has the contract.
///
/// `Request` is the payload of each of its operations.
public struct Participant<Request: Sendable>: Sendable {
    let send: @Sendable (Request, SagaContext) async throws -> ParticipantReply

    /// Makes the call that `context` describes, from a step of your own. `SagaStep.init(_:at:…)` and `SagaStep.tcc(_:at:…)` make
    /// whole steps.
    ///
    /// - Throws: `SagaWait` if the call is still in progress; `ParticipantError`, which the step should classify by
    ///   `ParticipantError.classify`; `CancellationError`.
    @discardableResult
    public func call(_ request: Request, _ context: SagaContext) async throws -> ParticipantReply {
        do {
            try BranchCall(context).validate()
        } catch {
            throw ParticipantError(.invalidCall, error.message)
        }
        return try await send(request, context)
    }
}

/// The fields of a call. The query parameters have DTM's names, and so does the gRPC metadata, with a prefix.
enum CallField: String, CaseIterable {
    case transactionID = "gid"
    case branch = "branch_id"
    case operation = "op"
    case kind = "trans_type"

    /// The characters that need no escaping in a header: visible ASCII except `%`.
    private static let plain = CharacterSet(charactersIn: "!"..."~").subtracting(["%"])

    var metadataName: String { "dtm-" + rawValue }

    func value(in context: SagaContext) -> String {
        switch self {
        case .transactionID: context.sagaID
        case .branch: context.step
        case .operation: context.operation.wireName
        case .kind: [.action, .compensation].contains(context.operation) ? "saga" : "tcc"
        }
    }

    static func escaped(_ text: String) -> String { text.addingPercentEncoding(withAllowedCharacters: plain) ?? text }
}

extension SagaWait {
    /// - Parameter pause: the delay that the participant requested. It is clamped to between 0.1 s and an hour.
    init(stillRunning reason: String, pause: Duration?) {
        self.init(reason, pause: min(max(pause ?? .seconds(1), .milliseconds(100)), .seconds(3_600)))
    }
}
