import ApusPrimitives
import ApusStorage
import Foundation

extension Workflow {
    /// Checks that this code is compatible with the history of a run. No step runs, and no database is needed.
    ///
    /// - Throws: `WorkflowError`: `cannotReplay` with the first difference; `invalid` for another workflow's history.
    public func replay(_ history: WorkflowHistory) async throws {
        let status = history.status
        guard status.workflow == name else {
            throw WorkflowError(.invalid, "\(status.id) is a run of \(status.workflow), not of \(name)")
        }
        let isOpen = status.phase != .completed && status.phase != .failed
        let mismatch: String? =
            switch await definition.play(history, in: nil).ending {
            case .stuck(let reason), .mismatch(let reason): reason
            case .runaway: WorkflowExecution.runaway
            case .abandoned(let error): throw error
            case .completed: status.phase == .failed ? "the run failed, but the code returns" : nil
            case .failed(let error):
                status.phase == .completed ? "the run completed, but the code throws \"\(error)\"" : nil
            case .cancelled: isOpen ? nil : "the run \(status.phase), but the code ends as cancelled"
            case .parked, .yields, .startsOver: isOpen ? nil : "the run \(status.phase) there, but the code continues"
            }
        if let mismatch {
            throw WorkflowError(.cannotReplay, "\(name) cannot replay the run \(status.id): \(mismatch)")
        }
    }

    /// Calls `replay` for each history of this workflow that `WorkflowWorker.export` has written to `folder`.
    ///
    /// - Returns: the number of histories; at least 1.
    /// - Throws: `WorkflowError`: `cannotReplay` with a line for each run that fails; `invalid` if a `.json` file is
    ///   not a history, or if the directory has no history of this workflow, which suggests a wrong path.
    @discardableResult public func replay(historiesIn folder: String) async throws -> Int {
        let files = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        var (count, failures) = (0, [String]())
        for file in files.sorted() where file.hasSuffix(".json") {
            let history = try WorkflowHistory(path: "\(folder)/\(file)")
            guard history.status.workflow == name else { continue }
            count += 1
            do {
                try await replay(history)
            } catch let error as WorkflowError {
                failures.append("\(file): \(error)")
            }
        }
        guard failures.isEmpty else { throw WorkflowError(.cannotReplay, failures.joined(separator: "\n")) }
        guard count > 0 else { throw WorkflowError(.invalid, "there is no history of \(name) in \(folder)") }
        return count
    }
}

extension WorkflowWorker {
    /// Writes the histories of the newest runs of a workflow to `folder`, one JSON file each, and creates the directory
    /// if needed. The files contain the inputs, results and signals without redaction.
    ///
    /// - Parameters:
    ///   - limit: 1 to `maxListed`; other values are clamped.
    ///   - phase: only runs in this phase.
    /// - Returns: the number of files.
    /// - Throws: as `history(of:)`, or what writing a file throws.
    @discardableResult public func export<Input, Output>(
        _ workflow: Workflow<Input, Output>, to folder: String, limit: Int = 100, phase: WorkflowStatus.Phase? = nil
    ) async throws -> Int {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        let runs = try await recent(limit: limit, workflow: workflow.name, phase: phase)
        for run in runs {
            // An ID can be long and contain any character. The checksum tells apart IDs with the same `readable` form.
            let readable = String(run.id.prefix(100).map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "-" })
            let file = "\(folder)/\(readable)-\(String(CRC32C.checksum(Array(run.id.utf8)), radix: 16)).json"
            let history = try encoder.encode(await history(of: run.id))
            try DiskFolder.replace(fileAt: file, with: Array(history) + [UInt8(ascii: "\n")])
        }
        return runs.count
    }
}

extension WorkflowHistory {
    fileprivate init(path: String) throws {
        do {
            self = try JSONDecoder().decode(Self.self, from: Data(contentsOf: URL(filePath: path)))
        } catch {
            throw WorkflowError(.invalid, "\(path) is not a workflow history: \(ErrorText.describe(error))")
        }
        guard format == Self.currentFormat else {
            throw WorkflowError(
                .invalid, "\(path) has the format \(format), and this version reads \(Self.currentFormat)")
        }
    }
}
