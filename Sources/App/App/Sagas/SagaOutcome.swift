/// The result of a saga, in a form that can be returned to a user.
public struct SagaOutcome: Codable, Hashable, Sendable {
    /// The progress of a saga.
    public enum Phase: String, Codable, Hashable, Sendable, CaseIterable {
        /// It has not ended yet, and continues after any restart.
        case running
        /// All steps have succeeded.
        case succeeded
        /// A step failed, and all that took effect are undone.
        case compensated
    }

    /// The ID under which it was started.
    public let id: String
    /// Whether the saga is running, has succeeded, or was compensated.
    public let phase: Phase
    /// Why it was compensated: the detail of a step's 4xx `Problem`, or else only the name of the step, since other errors
    /// can reveal statements and addresses.
    public let reason: String?

    init(running id: String) {
        self.id = id
        phase = .running
        reason = nil
    }

    init(id: String, _ status: SagaStatus) {
        self.id = id
        phase = Phase(rawValue: status.phase.rawValue) ?? .running
        reason = phase == .compensated ? status.rejection ?? "The step \(status.failedStep ?? "") failed." : nil
    }
}

extension SagaStatus {
    /// The name of the step whose failure has made the saga compensate; nil if there is none.
    public var failedStep: String? {
        // The coordinator stores the name of the step, and the description of its error.
        error.flatMap { error in steps.first { error.hasPrefix("\($0.name): ") }?.name }
    }

    /// The detail of the 4xx `Problem` that has rejected a step, which users may see; nil after any other failure.
    public var rejection: String? {
        error.flatMap {
            Self.detail(ofClientProblem: $0[...].utf8.dropFirst(failedStep.map { $0.utf8.count + 2 } ?? 0))
        }
    }

    /// Reads `4xx TITLE: DETAIL`. A regular expression would cost an eighth of a rejected request.
    private static func detail(ofClientProblem text: Substring.UTF8View) -> String? {
        guard let code = Int(String(decoding: text.prefix(3), as: UTF8.self)), (400..<500).contains(code),
            text.dropFirst(3).starts(with: " ".utf8)
        else { return nil }
        let rest: Substring.UTF8View = text.drop { $0 != UInt8(ascii: ":") }
        return rest.starts(with: ": ".utf8) ? String(decoding: rest.dropFirst(2), as: UTF8.self) : nil
    }
}
