import ApusPrimitives
import Foundation
import Testing

/// One call of `explore`, identified in the same way in the test's process and in a worker that runs the test again.
struct ExploreCall: Sendable {
    typealias Outcome = Result<ExplorationReport, ExplorationFailure>

    /// The call that a worker is started for, and the state that it needs to reach that call.
    struct Assignment: Codable, Sendable {
        static let variable: String = "APUS_EXPLORATION"

        /// The `key` of the call that it serves.
        let call: String
        let directory: String
        /// The parent's `ExploreCall.recording`. The worker's own may differ, such as one in a new temporary directory.
        let recording: String?
        /// The results of the test's earlier calls, on which its way to this one may depend.
        var reports: [String: ExplorationReport] = [:]
        var failures: [String: ExplorationFailure] = [:]

        func outcome(of call: ExploreCall) throws(ExplorationFailure) -> ExplorationReport {
            if let failure = failures[call.key] { throw failure }
            return reports[call.key] ?? ExplorationReport()
        }
    }

    /// Nil unless this process is a worker. The variable names a file, since the results may exceed its limit.
    static let assignment: Assignment? = ProcessInfo.processInfo.environment[Assignment.variable].flatMap {
        try? JSONDecoder().decode(Assignment.self, from: Data(contentsOf: URL(filePath: $0)))
    }

    private static let counts: Locked<[String: Int]> = Locked([:])
    private static let busyCallSites: Locked<Set<String>> = Locked([])
    /// The outcomes of finished calls, by test case and then by `key`.
    private static let outcomes: Locked<[String: [String: Outcome]]> = Locked([:])

    /// The regular expression that selects the test.
    let filter: String
    let key: String
    /// The absolute path of the recording that the call resumes; nil for an exploration.
    let recording: String?
    private let testCase: String
    private let callSite: String

    init(at location: String, resuming recording: String?) throws {
        self.recording = recording
        guard let test = Test.current else { throw AppError("`explore` must be called from a test of Swift Testing") }
        filter = "^" + test.id.description.map { $0.isPunctuation || $0.isSymbol ? Self.escaped($0) : "\($0)" }.joined()
        // The arguments of a case are not public, but its description has their stable IDs.
        let description: String = Test.Case.current.map { "\($0)" } ?? ""
        let ids: [Substring] = description.components(separatedBy: "bytes: [").dropFirst().map {
            $0.prefix { $0 != "]" }
        }
        // It distinguishes cases whose arguments have the same description, such as two objects.
        let discriminator: Substring =
            description.components(separatedBy: "discriminator: ").dropFirst().last?.prefix(while: \.isNumber) ?? ""
        testCase = "\(test.id) \(ids.joined(separator: ";")) \(discriminator)"
        let callSite: String = "\(testCase) \(location)"
        let number: Int = Self.counts.withLock { counts in
            counts[callSite, default: 0] += 1
            return counts[callSite, default: 0]
        }
        self.callSite = callSite
        key = "\(callSite) \(number)"
    }

    /// Runs `body` unless another call from the same line is running. A worker could count those in another order.
    func exclusively<Value>(_ body: () async throws -> Value) async throws -> Value {
        guard Self.busyCallSites.withLock({ $0.insert(callSite).inserted }) else {
            throw AppError("one test calls `explore` concurrently from the same line; use a parameterized test")
        }
        defer { _ = Self.busyCallSites.withLock { $0.remove(callSite) } }
        return try await body()
    }

    func remember(_ outcome: Outcome) {
        Self.outcomes.withLock { $0[testCase, default: [:]][key] = outcome }
    }

    func assignment(in directory: String) -> Assignment {
        var assignment: Assignment = Assignment(call: key, directory: directory, recording: recording)
        for (key, outcome) in Self.outcomes.withLock({ $0[testCase] ?? [:] }) {
            switch outcome {
            case .success(let report): assignment.reports[key] = report
            case .failure(let failure): assignment.failures[key] = failure
            }
        }
        return assignment
    }

    private static func escaped(_ character: Character) -> String {
        character.isASCII && character != "_"
            ? "[\("\\[]^-".contains(character) ? "\\" : "")\(character)]" : "\(character)"
    }
}
