/// The number of responses that is enough.
public enum GatherGoal: Hashable, Sendable {
    /// The first response.
    case first
    /// More than half.
    case majority
    /// This many, 0 or more.
    case quorum(Int)
    case all

    func needed(of count: Int) -> Int {
        switch self {
        case .first: 1
        case .majority: count / 2 + 1
        case .quorum(let number): number
        case .all: count
        }
    }
}

/// The reason why a gather ended.
public enum GatherEnding: Hashable, Sendable {
    /// The goal was met.
    case enough
    /// So many sources failed that the goal cannot be met.
    case outOfReach
    case deadline
}

/// The result of `gather`, whether or not it met its goal.
public struct Gathered<Source: Sendable, Answer: Sendable>: Sendable {
    /// The responses, in order of arrival.
    public let answers: [(source: Source, answer: Answer)]
    /// The failures, in order of arrival.
    public let failures: [(source: Source, error: any Error)]
    /// The sources that were cancelled before they responded, in their original order.
    public let unanswered: [Source]
    public let ending: GatherEnding

    package var isEnough: Bool { ending == .enough }

    /// Returns the responses, if they meet the goal.
    ///
    /// - Throws: `NotEnoughAnswers`.
    public func enough() throws(NotEnoughAnswers) -> [Answer] {
        guard isEnough else {
            throw NotEnoughAnswers(
                ending: ending, answered: answers.count,
                failures: failures.map { (source: "\($0.source)", error: $0.error) },
                unanswered: unanswered.map { "\($0)" })
        }
        return answers.map(\.answer)
    }
}

/// Too few sources responded. Those that did not may still have done the work, so a retry is not always safe.
public struct NotEnoughAnswers: Error, Sendable, CustomStringConvertible {
    public let ending: GatherEnding
    public let answered: Int
    public let failures: [(source: String, error: any Error)]
    public let unanswered: [String]

    public var description: String {
        let failed = failures.map { "\($0.source) failed: \($0.error)" }
        let silent = unanswered.isEmpty ? [] : ["no response from \(unanswered.joined(separator: ", "))"]
        let why = ending == .deadline ? "at the deadline" : "and no more can come"
        return (["\(answered) responses, not enough, \(why)"] + failed + silent).joined(separator: "; ")
    }
}
