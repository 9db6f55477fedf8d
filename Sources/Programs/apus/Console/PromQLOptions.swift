import ApusPromQL
import ArgumentParser

struct PromQLOptions: ParsableArguments {
    @Option(
        name: .customLong("promql-version"),
        help: ArgumentHelp(
            "The Prometheus version whose semantics queries and rules follow.",
            discussion: "In 3, a range excludes a sample at its start. The syntax of both is always accepted.",
            valueName: "2|3"))
    var number: String = PromQLVersion.v2.rawValue

    var version: PromQLVersion { PromQLVersion(rawValue: number) ?? .v2 }

    func validate() throws {
        guard PromQLVersion(rawValue: number) != nil else { throw ValidationError("--promql-version: use 2 or 3") }
    }
}
