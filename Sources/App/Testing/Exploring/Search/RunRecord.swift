import Foundation

/// What happened in one run. A worker sends it line by line, so that the beginning survives a trap.
struct RunRecord: Sendable {
    /// The first field of a line. Fields are separated by tabs.
    enum Tag: String {
        /// The label and the occurrence of a point, the letters of the faults that can happen there, and "!" if one has.
        case point
        /// The time in microseconds, the `Event.Kind`, the text, and offsets into the executable.
        case event
        /// The reason, and offsets into the executable.
        case failure
        /// The JSON of a `Recording`.
        case recording
        /// The fingerprint of a run that has passed.
        case passed
        /// The wait status of the process that made the run.
        case end
    }

    struct Event: Hashable, Sendable {
        enum Kind: String { case step, fault }

        let microseconds: Int
        let kind: Kind
        let text: String
        let frames: [UInt64]
    }

    static let maxOutputLines: Int = 20

    var plan: FaultPlan
    private(set) var points: [(point: FaultPlan.Point, faults: [Fault])] = []
    /// The number of `points` up to the last fault.
    private(set) var pointsBeforeRecovery: Int = 0
    private(set) var events: [Event] = []
    var failure: String?
    private(set) var failureFrames: [UInt64] = []
    /// Nil unless the run has passed.
    private(set) var fingerprint: UInt64?
    private(set) var recording: String?
    private(set) var status: Int32?
    /// The last lines that the run has printed.
    private(set) var output: [String] = []

    var faults: [String] { events.filter { $0.kind == .fault }.map(\.text) }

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
            failure.map { !line.hasSuffix($0) && !$0.hasSuffix(line) } ?? true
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
        case .point where fields.count == 5:
            points.append(
                (FaultPlan.Point(label: fields[1], occurrence: Int(fields[2]) ?? 0), fields[3].compactMap(Fault.named)))
            if !fields[4].isEmpty { pointsBeforeRecovery = points.count }
        case .event where fields.count >= 4:
            let kind: Event.Kind = Event.Kind(rawValue: fields[2]) ?? .step
            events.append(
                Event(microseconds: Int(fields[1]) ?? 0, kind: kind, text: fields[3], frames: frames(from: 4)))
        case .failure where fields.count >= 2: (failure, failureFrames) = (fields[1], frames(from: 2))
        case .recording where fields.count == 2: recording = fields[1]
        case .passed where fields.count == 2: fingerprint = UInt64(fields[1])
        case .end where fields.count == 2: status = Int32(fields[1])
        // A process that was killed may leave half a line.
        default: break
        }
    }
}
