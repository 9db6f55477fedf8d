import ApusPrimitives
package import Foundation

/// The programs that an exploration runs, on one data directory.
package struct SimulatedSystem: Sendable {
    package struct Launch: Sendable {
        /// The number of the instance, from 1. It stays the same after a crash.
        package let instance: Int
        package let directory: URL
        /// Its errors appear in the timeline.
        package let logger: Logger
        /// Verifies the tokens that `ExploredApp` sends.
        package let authenticate: Caller.Authenticate
        /// Takes the number and the routes of the public port, once the process serves.
        package let isReady: @Sendable (Int, [AppDescription.Route]) -> Void
    }

    /// The code of one kind of process. It is started again whenever it ends.
    package struct Program: Sendable {
        let name: String
        let instances: Int
        let run: @Sendable (Launch) async throws -> Void
        var resetStaticState: @Sendable () async -> Void = {}

        package init(_ name: String, instances: Int, run: @escaping @Sendable (Launch) async throws -> Void) {
            self.name = name
            self.instances = instances
            self.run = run
        }
    }

    package typealias Step = @Sendable (ExploredApp) async throws -> Void

    let programs: [Program]
    let layout: DataLayout
    /// The names of the components, including those without a database.
    var components: [String]
    /// The partitioned tables of each component, with their key columns.
    var keyColumns: [String: [(name: String, id: String)]] = [:]
    /// Runs once, without faults, and every run begins with its result.
    package var setUp: Step = { _ in }

    package init(_ programs: [Program], layout: DataLayout) {
        self.programs = programs
        self.layout = layout
        components = layout.schemas.map(\.name)
    }

    package func explore(
        _ options: ExplorationOptions, fileID: String = #fileID, line: Int = #line, _ scenario: @escaping Step,
        check: @escaping Step
    ) async throws -> ExplorationReport {
        try await explore(options, resuming: nil, fileID: fileID, line: line, scenario, check: check)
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
