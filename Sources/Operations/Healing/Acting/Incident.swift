/// A period in which something was wrong, with its timeline. Times are Unix milliseconds.
package struct Incident: Hashable, Codable, Sendable {
    /// One entry in the timeline.
    package struct Event: Hashable, Codable, Sendable {
        package enum Kind: String, Codable, Sendable {
            case seen, cause
            /// An action that the healer would take at a higher level, or without a dry run.
            case would
            case asked, approved, refused
            /// The reason why the healer takes no action.
            case held
            case acted, helped
            /// The action could not be executed, did not help, or could not be reverted.
            case failed
            case undone, ended
        }

        package var time: Int64
        package var kind: Kind
        package var text: String
        /// The target of the action.
        package var subject: String?
        /// The person who approved or rejected the action.
        package var person: String?
    }

    /// A request for a person's approval, at the level `ask`.
    package struct Question: Hashable, Codable, Sendable {
        private enum CodingKeys: String, CodingKey {
            case id, isApproved, playbook
            case remediation = "remedy"
        }

        /// Identifies the request, so that a decision cannot apply to a later one.
        package let id: Int
        /// The proposed action, such as "drain order-2".
        package var words: String { remediation.words }
        package internal(set) var isApproved = false
        let playbook: String
        let remediation: Remediation
    }

    /// The maximum number of events. Beyond it, the oldest events after the first ten are dropped.
    package static let maximumEvents = 100

    /// The sequence number, from 1.
    package let number: Int
    package let began: Int64
    package internal(set) var ended: Int64?
    /// The causes of the last diagnosis in the timeline, likeliest first.
    package internal(set) var causes: [Cause] = []
    package private(set) var events: [Event] = []
    package internal(set) var question: Question?
    /// The pairs of playbook and target that were tried. Each pair is tried only once.
    var tried: [[String]] = []

    init(number: Int, began: Int64) { (self.number, self.began) = (number, began) }

    mutating func note(
        _ kind: Event.Kind, _ text: String, on subject: String? = nil, by person: String? = nil, at time: Int64
    ) {
        if events.count >= Self.maximumEvents { events.remove(at: 10) }
        // Keeps the times in order, although another healer with a different clock may have taken over.
        let time = max(time, events.last?.time ?? time)
        events.append(Event(time: time, kind: kind, text: text, subject: subject, person: person))
    }

    mutating func noteOnce(_ kind: Event.Kind, _ text: String, at time: Int64) {
        if !events.contains(where: { $0.kind == kind && $0.text == text }) { note(kind, text, at: time) }
    }
}
