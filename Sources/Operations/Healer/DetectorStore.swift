import ApusHealing
import ApusPrimitives
import ApusRuntime
import ApusStorage
import Logging

/// Keeps what the healer's anomaly detectors have learned in the file `detectors`.
///
/// The state can be learned again, so no failure here stops the healer: it is logged as an error.
struct DetectorStore: Sendable {
    /// A crash loses at most the learning of this interval.
    static let saveInterval = Duration.seconds(300)
    static let name = "detectors"
    /// A file that cannot be restored is kept under this name, for inspection or for the release that wrote it.
    static let rejectedName = "detectors.rejected"

    private let folder: DiskFolder
    private let logger: Logger
    private let queue: BlockingQueue = BlockingQueue("apus.healer.detectors")
    private let isSaving: Locked<Bool> = Locked(false)
    private var savedAt: ContinuousClock.Instant = .now

    init(folder: DiskFolder, logger: Logger) {
        self.folder = folder
        self.logger = logger
    }

    /// Returns the stored detectors, or new ones.
    ///
    /// - Parameter now: in milliseconds since 1970.
    func load(at now: Int64) async -> SymptomJudge {
        await queue.perform { [folder, logger] in
            do {
                return try folder.contents(of: Self.name).map { try SymptomJudge(snapshot: $0, at: now) }
                    ?? SymptomJudge()
            } catch {
                var metadata: Logger.Metadata = [
                    "file": "\(folder.file(Self.name))", "error": "\(ErrorText.describe(error))",
                ]
                if (try? folder.move(Self.name, to: Self.rejectedName)) != nil {
                    metadata["moved_to"] = "\(folder.file(Self.rejectedName))"
                }
                logger.error("cannot restore the anomaly detectors; they start a new warm-up", metadata: metadata)
                return SymptomJudge()
            }
        }
    }

    /// Saves in the background when `saveInterval` has passed, so that a slow disk does not delay the evaluation.
    mutating func saveIfDue(_ judge: SymptomJudge, at now: ContinuousClock.Instant, in tasks: inout DiscardingTaskGroup)
    {
        guard now - savedAt >= Self.saveInterval, !isSaving.withLock({ $0 }) else { return }
        savedAt = now
        isSaving.withLock { $0 = true }
        tasks.addTask { [self] in
            await save(judge)
            isSaving.withLock { $0 = false }
        }
    }

    func save(_ judge: SymptomJudge) async {
        await queue.perform { [folder, logger] in
            do { try folder.replace(Self.name, with: judge.snapshot()) } catch {
                logger.error("cannot save the anomaly detectors", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
    }
}
