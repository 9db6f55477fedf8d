import ApusEdge
import ApusPrimitives
import ArgumentParser
import Foundation

extension EdgeCommand {
    struct Train: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Train a model on the center from the reported outcomes, and write it to a file.")

        @Argument(help: "The file to write the model to.") var file: String
        @Option(help: "The maximum number of recent outcomes to train on.") var samples = 20_000
        @Option(help: "The number of steps of gradient descent.") var steps = ModelTrainer().steps
        @Option(help: "The number of hidden units of a new model, at most 128.") var units = ModelTrainer().units
        @Option(help: "The random seed.") var seed = ModelTrainer().seed
        @Flag(help: "Train from scratch instead of continuing from the stable model.") var fresh = false
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            guard !FileManager.default.fileExists(atPath: file) || (try? EdgeCommand.model(in: file)) != nil else {
                throw EdgeError(.invalid, "\(file) exists and is not a model; name another file")
            }
            var trainer = ModelTrainer()
            (trainer.steps, trainer.units, trainer.seed) = (steps, units, seed)
            let trained = try await options.fleet.train(trainer, samples: samples, isFresh: fresh)
            guard FileManager.default.createFile(atPath: file, contents: Data(trained.model.bytes)) else {
                throw EdgeError(.storage, "cannot write \(file)")
            }
            print("Wrote \(file): \(trained.model.bytes.count) bytes, from \(trained.samples) outcomes.")
            guard trained.heldOut > 0 else { return }
            let stable =
                trained.stableErrorRate.map { String(format: "; the stable model has %.1f %%", $0 * 100) } ?? ""
            print(
                String(
                    format: "Its error rate is %.1f %% on \(trained.heldOut) held-out outcomes", trained.errorRate * 100
                ) + stable
                    + ".")
        }
    }

    struct Publish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Sign a model and start a canary, which is promoted or rolled back automatically.")
        private static let usual = TrialPlan()

        @Argument(help: "A model file from `apus edge train`.") var file: String
        @Flag(help: "Deploy to all nodes immediately, without a canary.") var now = false
        @Option(help: "The percentage of nodes that run the canary, 1 to 50.") var percent = usual.percent
        @Option(help: "How far the canary's error rate may exceed the stable model's.") var margin = usual.margin
        @Option(help: "The minimum number of nodes with outcomes in each group.") var minNodes = usual.minNodes
        @Option(help: "The minimum number of outcomes in each group.") var minOutcomes = usual.minOutcomes
        @Option(help: "The minimum time before promotion.") var minDuration = EdgeSpan(usual.minDuration)
        @Option(help: "Roll back if there is no result after this time.") var maxDuration = EdgeSpan(usual.maxDuration)
        @Option(help: "Roll back if the canary's nodes are missing for this long.") var silence = EdgeSpan(
            usual.silence)
        @Option(help: "The model's version. (default: the next one)") var modelVersion: Int?
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            var plan = Self.usual
            (plan.percent, plan.margin, plan.minNodes, plan.minOutcomes) = (percent, margin, minNodes, minOutcomes)
            (plan.minDuration, plan.maxDuration, plan.silence) = (minDuration.value, maxDuration.value, silence.value)
            let fleet = try options.fleet
            let version = try await fleet.publish(
                EdgeCommand.model(in: file), plan: now ? nil : plan, version: modelVersion)
            let status = try await fleet.status()
            print(status.history.last { $0.hasPrefix("model \(version) ") } ?? "model \(version) is published")
            if status.trial == version, status.census.nodes * percent < minNodes * 100 {
                print(
                    "\(status.census.nodes) nodes are connected: too few to evaluate the canary. See --percent, --min-nodes and --now."
                )
            }
        }
    }

    struct RollBack: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rollback", abstract: "Roll back the canary or, if there is none, the stable model.")

        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws { print(try await options.fleet.rollBack()) }
    }

    /// The size limit of a model's file, which is above the size of the largest model.
    private static let maxModelBytes = 64 * 1024

    private static func model(in path: String) throws -> EdgeModel {
        guard
            let bytes = try? FileHandle(forReadingAtPath: path).map({ try $0.read(upToCount: maxModelBytes) ?? Data() })
        else {
            throw EdgeError(.invalid, "cannot read \(path)")
        }
        do {
            return try EdgeModel(bytes: Array(bytes))
        } catch {
            throw EdgeError(.invalid, "\(path): \(ErrorText.describe(error))")
        }
    }
}
