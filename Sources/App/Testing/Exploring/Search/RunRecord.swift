import Foundation

/// The record of one run. A worker sends it line by line, so that the beginning survives a trap.
struct RunRecord: Sendable {
    /// The first field of a line. Fields are separated by tabs.
    enum Tag: String {
        /// The label and the occurrence of a point, its request, the letters of the faults that can happen there, and "!" if one has.
        case point
        /// The time in microseconds, the `Event.Kind`, the request, the text, the details, and offsets into the executable.
        case event
        /// The reason.
        case failure
        /// Further offsets into the executable for the place of the failure, innermost first.
        case stack
        /// The parts of the application that have not run.
        case unused
        /// The JSON of a `Recording`.
        case recording
        /// The fingerprint and the number of jobs of a run that has passed.
        case passed
        /// The wait status of the process that made the run.
        case end
    }

    struct Event: Hashable, Sendable {
        enum Kind: String { case step, fault }

        let microseconds: Int
        let kind: Kind
        /// The number of the request, saga, event or job; 0 for none.
        let request: Int
        let text: String
        let details: [String]
        let frames: [UInt64]
    }

    /// A point that the run has passed, and the faults that can happen there.
    struct Opportunity: Sendable {
        let point: FaultPlan.Point
        let request: Int
        let faults: [Fault]
    }

    static let maxOutputLines: Int = 20
    static let detailSeparator: String = "\u{1F}"

    var plan: FaultPlan
    private(set) var points: [Opportunity] = []
    /// The number of `points` up to the last fault.
    private(set) var pointsBeforeRecovery: Int = 0
    private(set) var events: [Event] = []
    var failure: String?
    private(set) var failureFrames: [UInt64] = []
    /// Nil unless the run has passed.
    private(set) var fingerprint: UInt64?
    private(set) var jobs: Int = 0
    private(set) var unusedParts: [String] = []
    private(set) var recording: String?
    private(set) var status: Int32?
    /// The last lines that the run has printed.
    private(set) var output: [String] = []

    var faults: [String] { events.filter { $0.kind == .fault }.map(\.text) }
    /// The points within the run, without those of its start.
    var innerPoints: [Opportunity] { points.filter { !$0.point.label.isEmpty } }
    var laterPoints: ArraySlice<Opportunity> { innerPoints.dropFirst(pointsBeforeRecovery) }

    /// Takes what the process has printed, which may show a failure that it could not report itself.
    mutating func finish(output lines: [Substring]) {
        // Only the task of the scenario and its children can intercept the issues of Swift Testing.
        let issue: Substring? = lines.lazy.compactMap { line in
            line.firstRange(of: " recorded an issue at ").map { line[$0.upperBound...] }
        }.first
        let trap: Substring? = lines.last { $0.contains("Fatal error") || $0.contains(" failed: ") }
        if let issue {
            (failure, failureFrames, fingerprint) = (String(issue), [], nil)
        } else if failure == nil, fingerprint == nil {
            failure = "The process trapped: " + (trap.map(String.init) ?? ending)
        }
        output = lines.suffix(Self.maxOutputLines).filter { line in
            // The expectations of a scenario that do not count are known issues.
            !line.contains(" recorded a known issue ")
                && (failure.map { !line.hasSuffix($0) && !$0.hasSuffix(line) } ?? true)
        }.map(String.init)
    }

    private var ending: String {
        guard let status else { return "it ended while the application started." }
        guard status & 0x7F != 0 else { return "it exited with status \(status >> 8)." }
        return "it got signal \(status & 0x7F), as after an arithmetic overflow, or an endless loop or recursion."
    }

    mutating func add(line: String) {
        let fields: [String] = line.components(separatedBy: "\t")
        func frames(from index: Int) -> [UInt64] { fields.dropFirst(index).compactMap { UInt64($0) } }
        switch Tag(rawValue: fields[0]) {
        case .point where fields.count == 6:
            let point: FaultPlan.Point = FaultPlan.Point(label: fields[1], occurrence: Int(fields[2]) ?? 0)
            points.append(
                Opportunity(point: point, request: Int(fields[3]) ?? 0, faults: fields[4].compactMap(Fault.named)))
            if !fields[5].isEmpty { pointsBeforeRecovery = points.count }
        case .event where fields.count >= 6:
            let details: [String] = fields[5].components(separatedBy: Self.detailSeparator).filter { !$0.isEmpty }
            events.append(
                Event(
                    microseconds: Int(fields[1]) ?? 0, kind: Event.Kind(rawValue: fields[2]) ?? .step,
                    request: Int(fields[3]) ?? 0, text: fields[4], details: details, frames: frames(from: 6)))
        case .failure where fields.count == 2: failure = fields[1]
        case .stack: failureFrames += frames(from: 1)
        case .unused: unusedParts = fields.dropFirst().filter { !$0.isEmpty }
        case .recording where fields.count == 2: recording = fields[1]
        case .passed where fields.count == 3: (fingerprint, jobs) = (UInt64(fields[1]), Int(fields[2]) ?? 0)
        case .end where fields.count == 2: status = Int32(fields[1])
        // A process that was killed may leave half a line.
        default: break
        }
    }
}
