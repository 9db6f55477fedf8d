import Foundation
import TestSupport

/// A repository with the real test directories and runners, but with scripts in place of the tests and searches.
struct ScriptedRepository {
    private let directory: TemporaryDirectory

    /// - Parameter tests: further tests and suites with their tags, as `Tests/Repository/Programs/bundle.py` reads them.
    init(tests: [String]) async throws {
        directory = try TemporaryDirectory()
        try tests.joined(separator: "\n").write(toFile: directory.file("tests.txt"), atomically: false, encoding: .utf8)
        let root: String = ForeignProgram.repository.path
        _ = try await shell(
            """
            (cd '\(root)' && ls -d Tests/*/*Tests) | xargs mkdir -p Tests/Simulation/scripts Tests/System/Packaging bin
            install -D -t scripts '\(root)/scripts/prove' '\(root)/scripts/test' '\(root)/scripts/tiers.py'
            cp '\(root)/Tests/Repository/Programs/bundle.py' apusPackageTests.xctest
            printf '#!/bin/sh\\npwd\\n' > bin/swift; touch bin/server
            echo 'echo "simulate $*"; echo "replay: simulate --seed 9"; exit 1' > Tests/Simulation/scripts/simulate
            echo 'echo "sites $*"' > Tests/System/Packaging/sites.py
            printf '#!/bin/sh\\n[ "$1" = --path ] && echo "$PATH"\\n' > scripts/prepare
            echo 'Search.seeds' > Tests/ControlPlane/RaftTests/S.swift; echo .build > .gitignore
            chmod -R +x .; git init; git add .
            git -c user.name=Ada -c user.email=ada@example.com -c commit.gpgsign=false commit -m start
            """)
    }

    /// Runs commands until one fails. Runs of spaces in the output become one space.
    func shell(_ commands: String) async throws -> (status: Int32, output: String) {
        let clean: String = "unset APUS_PROVE APUS_SEED APUS_SEED_OFFSET PROVE_SEEDS SITE_SEEDS; PATH=$PWD/bin:$PATH; "
        let outcome = try await ForeignProgram(["sh", "-ec", clean + commands], in: directory.url).outcome()
        return (outcome.status, outcome.output.split(separator: " ").joined(separator: " "))
    }
}
