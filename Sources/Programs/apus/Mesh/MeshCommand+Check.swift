import ApusCoordination
import ApusIdentity
import ApusMesh
import ApusPrimitives
import ArgumentParser

extension MeshSurvey.Topic: ExpressibleByArgument {}

extension MeshCommand {
    struct Check: MeshPolicyCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Find plaintext callers, upcoming expirations, and rules that never match.",
            discussion:
                "The exit status is 0 if it finds nothing, 1 if it does, and 2 if the control plane does not respond.")

        @OptionGroup var window: ClearCallWindow
        @Option(help: "Skip this check; can be repeated.") var ignore: [MeshSurvey.Topic] = []
        @OptionGroup(title: "The control plane") var connection: GlobalOptions

        func run(_ store: any CoordinationStore) async throws {
            let isJSON = try connection.output().format == .json
            let survey = try await MeshSurvey(store: store)
            let topics = MeshSurvey.Topic.allCases.filter { !ignore.contains($0) }
            let authorities = try await TrustDomain(store: store).status()?.expiring() ?? []
            let findings = topics.map {
                ($0 == .expiry ? authorities : []) + survey.findings($0, within: window.duration)
            }
            if isJSON {
                print(
                    try ConfigLayout.encode(Dictionary(uniqueKeysWithValues: zip(topics.map(\.rawValue), findings)))
                        .text)
            } else {
                print("\(survey.runningCount) running instances, \(survey.stored.documents.count) policies")
                for (topic, lines) in zip(topics, findings) {
                    print("\(topic.rawValue): " + (lines.isEmpty ? "ok" : "\(lines.count) found\n\(lines.listed)"))
                }
            }
            if findings.contains(where: { !$0.isEmpty }) { throw ExitCode.failure }
        }
    }
}
