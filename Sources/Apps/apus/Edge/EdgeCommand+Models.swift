import ApusEdge
import ArgumentParser
import Foundation

extension EdgeCommand {
    struct Train: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Have the center train a model on the reported outcomes, and write it to a file.")

        @Argument(help: "The file for the model.") var file: String
        @Option(help: "At most so many of the latest outcomes.") var samples = 20_000
        @Option(help: "Steps of gradient descent.") var steps = ModelTrainer().steps
        @Option(help: "Hidden units of a new model.") var units = ModelTrainer().units
        @Option(help: "Of the random numbers.") var seed = ModelTrainer().seed
        @Flag(help: "Begin anew, instead of from the stable model.") var fresh = false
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
            let stable = trained.stableErrorRate.map { String(format: "; the stable model on %.1f %%", $0 * 100) } ?? ""
            print(
                String(format: "It is wrong on %.1f %% of \(trained.heldOut) others", trained.errorRate * 100) + stable
                    + ".")
        }
    }

    struct Publish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Sign a model and try it on some nodes; it is promoted or taken back by itself.")
        private static let usual = TrialPlan()

        @Argument(help: "From `apus edge train`.") var file: String
        @Flag(help: "Give it to all nodes at once, without a trial.") var now = false
        @Option(help: "Of the nodes that try it.") var percent = usual.percent
        @Option(help: "How much higher its error rate may be.") var margin = usual.margin
        @Option(help: "Nodes with outcomes that each group needs.") var minNodes = usual.minNodes
        @Option(help: "Outcomes that each group needs.") var minOutcomes = usual.minOutcomes
        @Option(help: "It is not promoted earlier.") var minDuration = EdgeSpan(usual.minDuration)
        @Option(help: "It is taken back if it is undecided then.") var maxDuration = EdgeSpan(usual.maxDuration)
        @Option(help: "It is taken back when its nodes are missing for so long.") var silence = EdgeSpan(usual.silence)
        @Option(help: "Its version (the next).") var modelVersion: Int?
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
                    "\(status.census.nodes) nodes are connected: too few for a verdict. See --percent, --min-nodes and --now."
                )
            }
        }
    }

    struct RollBack: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rollback", abstract: "End the trial, or else go back to the model before the stable one.")

        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws { print(try await options.fleet.rollBack()) }
    }

    /// More than the largest model.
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
            throw EdgeError(.invalid, "\(path): \(error)")
        }
    }
}
