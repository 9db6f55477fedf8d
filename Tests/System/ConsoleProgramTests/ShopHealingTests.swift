import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ShopHealingTests {
    @Test(.tags(.prove))
    func `a setting that breaks payments is rolled back, and the console shows the events in order`() async throws {
        let folder = try TemporaryDirectory()
        let receivers = """
            route: {receiver: people, group_by: [incident, event], group_wait: 0s}
            receivers: [{name: people, command_configs: [{command: [tee, -a, '\(folder.file("notifications"))']}]}]
            """
        try Data(receivers.utf8).write(to: URL(filePath: folder.file("receivers.yml")))
        let shop = try BackgroundProgram([
            TestSecret.variable, "APUS_RECEIVERS=\(folder.file("receivers.yml"))", try BuiltProgram.url("shop").path,
            "--port", "0",
            "--console", "0", "--heal", "act", "--data", folder.file("data"),
        ])
        try await shop.wait(for: "Ctrl-C")
        let console = try #require(shop.output.firstMatch(of: /The console is at (http:\S+):/)?.1)
        let dashboard = try #require(shop.output.firstMatch(of: /dashboard-1 +(http:\S+)/)?.1)
        let token = try String(contentsOfFile: folder.file("data/console/token"), encoding: .utf8).dropLast()
        func curl(_ words: String...) async throws -> String {
            try await ForeignProgram(["curl", "-sS", "-H", "Apus-Secret: \(TestSecret.value)"] + words).run()
        }

        // The opening message's lines: three to sign in, then a cart and an order.
        let lines = try #require(shop.output.firstMatch(of: /(?s)SHOP=.*\/orders\/\$ORDER/)?.0).split(separator: "\n")
        let order = lines[3...4].joined(separator: "\n").replacing("$(date +%s)", with: "key-$n")
        let buyer = try BackgroundProgram([
            "bash", "-c",
            "\(lines[..<3].joined(separator: "\n"))\nwhile sleep 0.2; do ((n += 1)); \(order)\necho order $n; done",
        ])
        // The detectors learn from ten samples, one a second.
        try await eventually(within: .seconds(180)) { buyer.output.contains("order 60\n") }
        _ = try await curl(
            "-fX", "PUT", "\(dashboard)/internal/settings/resilience/payment-host", "-H",
            "content-type: application/json",
            "-d", #"{"value": {"deadlineMilliseconds": 1}}"#)

        var (changes, story) = ("", "")
        try await eventually(within: .seconds(120)) {
            changes = try await curl("--oauth2-bearer", "\(token)", "\(console)/changes")
            guard let number = changes.firstMatch(of: /incident (\d+): roll back/)?.1 else { return false }
            story = try await curl("--oauth2-bearer", "\(token)", "\(console)/incidents/\(number)")
            return story.contains(">resolved<")
        }
        var rest = story[...]
        for words in [
            ">detected<", ">diagnosed<", "the setting resilience/payment-host: API at 127.0.0.1 changed it",
            ">executed<",
            "roll back resilience/payment-host", ">verified<", "payment is healthy", ">resolved<",
        ] {
            rest = rest[try #require(rest.firstRange(of: words), "\(words) in \(story)").upperBound...]
        }
        #expect(changes.contains("reverts change 1"))
        #expect(try await !curl("\(dashboard)/internal/settings").contains("deadlineMilliseconds"))
        try await eventually {
            (try? String(contentsOfFile: folder.file("notifications"), encoding: .utf8))?.contains("payment is healthy")
                == true
        }
        // A shell keeps the blocked SIGTERM that it inherits from a test's thread.
        try await buyer.end(9)
        #expect(try await shop.end() == 0)
    }

    @Test(arguments: [
        ("shop", ["--heal", "act"], "needs --console"),
        ("shop", ["--console", "0", "--heal", "fix"], "not tell, ask or act"),
        ("apus", ["console", "--playbooks", "a.yml"], "need --heal"),
        ("apus", ["console", "--heal", ""], "not tell, ask or act"),
    ])
    func `a wrong flag of the healer is named`(program: String, flags: [String], message: String) async throws {
        let outcome = try await ForeignProgram([try BuiltProgram.url(program).path] + flags).outcome()
        #expect(outcome.status == 64 && outcome.output.contains(message))
    }
}
