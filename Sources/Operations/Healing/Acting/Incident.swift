/// A time in which something was wrong, and its story. Times are Unix milliseconds.
public struct Incident: Hashable, Codable, Sendable {
    /// One line of the story.
    public struct Event: Hashable, Codable, Sendable {
        public enum Kind: String, Codable, Sendable {
            case seen, cause
            /// What it would do at a higher level, or without the dry run.
            case would
            case asked, approved, refused
            /// Why it does nothing.
            case held
            case acted, helped
            /// The action could not be done, did not help, or could not be undone.
            case failed
            case undone, ended
        }

        public var time: Int64
        public var kind: Kind
        public var text: String
        /// What was acted on.
        public var subject: String?
        /// Who approved or refused.
        public var person: String?
    }

    /// What waits for a person at the level `ask`.
    public struct Question: Hashable, Codable, Sendable {
        /// An answer counts for this question only.
        public let id: Int
        /// Such as "drain order-2".
        public var words: String { remedy.words }
        public internal(set) var isApproved = false
        let playbook: String
        let remedy: Remedy
    }

    /// Beyond these, the oldest events after the first ten make room.
    public static let maximumEvents = 100

    /// 1, 2, 3 …
    public let number: Int
    public let began: Int64
    public internal(set) var ended: Int64?
    /// The likeliest first; as last named in the story.
    public internal(set) var causes: [Cause] = []
    public private(set) var events: [Event] = []
    public internal(set) var question: Question?
    /// Each playbook has one try at each target.
    var tried: [[String]] = []

    init(number: Int, began: Int64) { (self.number, self.began) = (number, began) }

    mutating func note(
        _ kind: Event.Kind, _ text: String, on subject: String? = nil, by person: String? = nil, at time: Int64
    ) {
        if events.count >= Self.maximumEvents { events.remove(at: 10) }
        // After a change of the healer, the clock may be another.
        let time = max(time, events.last?.time ?? time)
        events.append(Event(time: time, kind: kind, text: text, subject: subject, person: person))
    }

    mutating func noteOnce(_ kind: Event.Kind, _ text: String, at time: Int64) {
        if !events.contains(where: { $0.kind == kind && $0.text == text }) { note(kind, text, at: time) }
    }
}
