import Foundation
import TestSupport
import Testing

@Suite struct RulesCommandTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    private func rules(_ words: String...) async throws -> (status: Int32, output: String) {
        try await ForeignProgram([BuiltProgram.url("apus").path, "rules"] + words, in: folder.url).outcome()
    }

    private func write(_ name: String, _ text: String) throws {
        try text.write(toFile: folder.file(name), atomically: false, encoding: .utf8)
    }

    @Test func `the files of the manual are valid, and its mistakes are reported as it says`() async throws {
        let files: [String] = try ["docs/guides/operations/alerts.md", "docs/guides/operations/notifications.md"]
            .flatMap {
                try PageSamples.blocks(of: $0, from: "```yaml", to: "```")
            }
        for (name, text) in zip(["rules.yml", "levels.yml", "routing.yml"], files) { try write(name, text) }
        let valid = try await rules("check", "rules.yml", "levels.yml", "--routing", "routing.yml")
        #expect(valid == (0, "rules.yml: 2 rule(s)\nlevels.yml: 9 rule(s)\nrouting.yml: valid routing\n"))
        try write("rules.yml", files[0].replacing("(rate(", with: "(rat(").replacing("$labels", with: "$label"))
        let shown = try PageSamples.blocks(
            of: "docs/guides/operations/alerts.md", from: "$ apus rules check rules.yml", to: "```")
        #expect(try await rules("check", "rules.yml") == (1, shown[0] + "\n"))
    }

    @Test func `a warning about the routing fails only a strict check`() async throws {
        try write("routing.yml", "templates: [none.tmpl]\nroute: {receiver: a}\nreceivers: [{name: a}]")
        let warning: String = "warning: routing.yml:1: templates[0]: no file matches none.tmpl\n"
        let lenient = try await rules("check", "--routing", "routing.yml")
        #expect(lenient.status == 0 && lenient.output.contains(warning))
        #expect(try await rules("check", "--strict", "--routing", "routing.yml") == (1, warning))
    }

    @Test func `the rules that are shown pass their tests, and no others`() async throws {
        let tests = ForeignProgram.tests.appending(path: "Operations/AlertingTests/Files/platform.test.yml")
        try write("test.yml", String(contentsOf: tests, encoding: .utf8))
        let shown = try await rules("show").output
        try write("rules.yml", shown)
        #expect(try await rules("test", "test.yml").status == 0)
        try write("rules.yml", shown.replacing("up == 0", with: "up == 2"))
        let (status, output) = try await rules("test", "test.yml")
        #expect(status == 1 && output.contains("InstanceDown at 4m"))
    }
}
