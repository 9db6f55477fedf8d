/// The durable state that all healers share. Times are Unix milliseconds.
package struct HealingLedger: Hashable, Codable, Sendable {
    /// A remediation, from its start until it is reverted or becomes permanent.
    struct Attempt: Hashable, Codable, Sendable {
        enum Phase: Hashable, Codable, Sendable {
            /// Under verification. If it helps, it moves to `kept` or is removed. On failure or timeout, to `undoing`.
            case checking(until: Int64)
            /// Verified. Moves to `undoing` when it expires, or when an instance that it drained is needed.
            case kept(until: Int64)
            /// Being reverted. It is removed on success, or after `HealingMachine.maximumUndoings` attempts.
            case undoing(tries: Int, next: Int64)
        }

        private enum CodingKeys: String, CodingKey {
            case id, incident, playbook
            case remediation = "remedy"
            case began, within, wellFor, keep, needsCalls, hadErrors, phase
        }

        let id: Int
        let incident: Int
        let playbook: String
        let remediation: Remediation
        let began: Int64
        /// These three are copied from the playbook, which may no longer exist after a restart.
        let within: Int64
        let wellFor: Int64
        let keep: Int64?
        /// Whether verification requires calls, because a service that has lost all its traffic has no symptoms either.
        let needsCalls: Bool
        let hadErrors: Bool
        var phase: Phase

        var isChecking: Bool { if case .checking = phase { true } else { false } }
    }

    struct Use: Hashable, Codable, Sendable {
        let playbook: String
        let target: String
        /// When it no longer counts against the budget.
        let until: Int64
    }

    /// The incidents that have an active remediation or await `takeFinished`, followed by the open one, if any.
    package internal(set) var incidents: [Incident] = []
    var attempts: [Attempt] = []
    var uses: [Use] = []
    var owner = ""
    var ownedUntil: Int64 = 0
    var lastIncident = 0
    var lastID = 0

    package init() {}

    /// Removes and returns the incidents that have ended and have no active remediation.
    package mutating func takeFinished() -> [Incident] {
        let finished = incidents.filter { incident in
            incident.ended != nil && !attempts.contains { $0.incident == incident.number }
        }
        incidents.removeAll(where: finished.contains)
        return finished
    }

    /// Records a person's decision. An approved action runs at the next evaluation, if it is still valid then.
    ///
    /// - Returns: false if that question is no longer open.
    package mutating func answer(_ id: Int, approves: Bool, by person: String, at time: Int64) -> Bool {
        guard let question = open?.question, question.id == id, !question.isApproved else { return false }
        let remediation = question.remediation
        open?.note(approves ? .approved : .refused, remediation.words, on: remediation.target, by: person, at: time)
        if approves {
            open?.question?.isApproved = true
        } else {
            open?.question = nil
            open?.tried.append([question.playbook, remediation.target])
        }
        return true
    }

    var open: Incident? {
        get { incidents.last.flatMap { $0.ended == nil ? $0 : nil } }
        set { if let newValue, open != nil { incidents[incidents.count - 1] = newValue } }
    }

    mutating func nextID() -> Int {
        lastID += 1
        return lastID
    }

    mutating func note(_ kind: Incident.Event.Kind, _ text: String, of attempt: Attempt, at time: Int64) {
        guard let index = incidents.firstIndex(where: { $0.number == attempt.incident }) else { return }
        incidents[index].note(kind, text, on: attempt.remediation.target, at: time)
    }

    /// - Parameter phase: nil removes the attempt.
    mutating func move(_ attempt: Attempt, to phase: Attempt.Phase?) {
        guard let index = attempts.firstIndex(where: { $0.id == attempt.id }) else { return }
        if let phase { attempts[index].phase = phase } else { attempts.remove(at: index) }
    }
}
