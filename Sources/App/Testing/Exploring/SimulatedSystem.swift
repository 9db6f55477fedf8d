import ApusPrimitives
import Foundation

/// The programs of an application that an exploration runs, on one data directory.
struct SimulatedSystem: Sendable {
    /// One kind of process. It is started again whenever it ends.
    struct Program: Sendable {
        let name: String
        let components: [any Component.Type]
        let instances: Int

        init(_ components: [any Component.Type], instances: Int) {
            name = components.map { $0.name }.joined(separator: "+")
            self.components = components
            self.instances = instances
        }
    }

    typealias Step = @Sendable (ExploredApp) async throws -> Void

    let app: any App.Type
    let programs: [Program]
    let layout: DataLayout
    /// The partitioned tables of each component, with their key columns.
    private(set) var keyColumns: [String: [(name: String, id: String)]] = [:]

    init(_ app: any App.Type, partitions: Int) throws {
        // The components of a partition always run together.
        let keyed: [any Component.Type] = app.components.filter { $0.isPartitionable }
        guard partitions == 1 || !keyed.isEmpty else {
            throw AppError("\(partitions) partitions need a component with a `partitionKey`")
        }
        let single: [Program] = app.components.filter { !$0.isPartitionable }.map { Program([$0], instances: 1) }
        self.app = app
        programs = keyed.isEmpty ? single : single + [Program(keyed, instances: partitions)]
        layout = app.dataLayout
        for component in keyed { keyColumns[component.name] = component.partitionKey?.tables }
    }

    /// Explores the system, or with the path of a recording resumes it as `App.resume` describes.
    func explore(
        _ options: ExplorationOptions, resuming path: String?, fileID: String, line: Int, _ scenario: @escaping Step,
        check: @escaping Step
    ) async throws -> ExplorationReport {
        try options.validate()
        guard Simulation.world == nil else { throw AppError("`explore` cannot be called within an exploration") }
        guard ExplorationOptions.isSupported else { throw AppError("`explore` needs Linux on x86-64 or ARM64") }
        let call: ExploreCall = try ExploreCall(
            at: "\(fileID):\(line)", resuming: path.map { URL(filePath: $0).absoluteURL.path })
        guard let assignment = ExploreCall.assignment else {
            let outcome: ExploreCall.Outcome
            do {
                let report: ExplorationReport = try await call.exclusively {
                    guard let path = call.recording else { return try await Explorer.search(call, options) }
                    return try await Resumer.resume(from: path, call, options)
                }
                // A variable that was left set would otherwise turn a failing exploration into one run that passes.
                if options.isReplayFromVariable, let seed = options.replay {
                    throw AppError("the run of APUS_REPLAY=\(seed) passes, but no other was made; unset the variable")
                }
                if path == nil, options.replay == nil { print("Explored \(layout.application): \(report)") }
                outcome = .success(report)
            } catch let failure as ExplorationFailure {
                outcome = .failure(failure)
            }
            call.remember(outcome)
            return try outcome.get()
        }
        guard assignment.call == call.key else { return try assignment.outcome(of: call) }
        var worker: WorkerProcess = WorkerProcess(system: self, options: options, scenario: scenario, check: check)
        worker.recording = try assignment.recording.map(Recording.init(at:))
        worker.serve(in: assignment.directory)
    }
}
