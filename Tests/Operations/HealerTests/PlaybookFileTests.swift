import ApusHealer
import ApusHealing
import Foundation
import TestSupport
import Testing

struct PlaybookFileTests {
    private func read(_ text: String) throws -> [Playbook] {
        let folder = try TemporaryDirectory()
        defer { withExtendedLifetime(folder) {} }
        try Data(text.utf8).write(to: URL(filePath: folder.file("p.yml")))
        return try Playbook.all(inFile: folder.file("p.yml"))
    }

    @Test func `the playbooks of the manual are read, and come before the standard ones`() throws {
        let manual = try String(
            contentsOf: ForeignProgram.tests.appending(path: "../docs/guides/operations/healing.md"), encoding: .utf8)
        let all = try read(String(try #require(manual.firstMatch(of: /(?s)```yaml\n(playbooks:.*?)```/)?.1)))
        var expected = Playbook("more-connections", .scale(by: 3))
        (expected.signals, expected.services, expected.after) = ([.connections], ["cart", "order"], .seconds(5))
        (expected.times, expected.within, expected.wellFor) = (2, .seconds(60), .seconds(10))
        (expected.keep, expected.level) = (.seconds(7_200), .ask)
        #expect(all[0] == expected && all[1].isDryRun)
        #expect(all.map(\.name) == ["more-connections", "shed", "roll-back", "drain", "restart", "fail-over", "scale"])
        #expect(try read("standard: false\nplaybooks: [{name: a, do: eject, undo_after: never}]").map(\.keep) == [nil])
    }

    @Test(arguments: [
        ("do: reboot", "expected restart, scale"), ("do: {scale: 0}", "from 1 to 100"),
        ("do: {shed: {setting: limit, value: 1}}", "application/key"), ("do: drain, budgets: {}", "budget"),
        ("do: drain, when: {cause: setting}", "expected instance"), ("do: drain, when: {signals: []}", "empty"),
        ("do: drain, when: {signal: cpu}", "unknown"), ("do: drain, budget: {per: 0s}", "1s to 720h"),
        ("do: drain, check: {within: 2s}", "shorter than within"), ("do: restart, undo_after: 1m", "cannot be undone"),
        ("do: drain, level: ", "no value"), ("level: act", "'do' is missing"),
    ])
    func `a mistake is named with its file and line`(fields: String, message: String) throws {
        let error = try #require(throws: HealerError.self) {
            try read("playbooks:\n- {name: a, do: drain}\n- {name: b, \(fields)}")
        }
        #expect(error.description.contains("p.yml:3: ") && error.description.contains(message))
    }

    @Test func `a name may not be used twice, and a file must have playbooks`() {
        #expect(throws: HealerError.self) { try read("playbooks: [{name: a, do: drain}, {name: a, do: eject}]") }
        #expect(throws: HealerError.self) { try read("") }
    }
}
