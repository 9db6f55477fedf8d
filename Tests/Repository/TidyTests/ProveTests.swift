import Foundation
import TestSupport
import Testing

/// Tests `scripts/prove` in a repository that has the real test directories, but scripts in place of the searches.
struct ProveTests {
    /// `NodeTests` has a test that fails with one seed, one that crashes the process, and one after that.
    private static let bundle: String = #"""
        #!/bin/sh
        events=$7 filter=$9 words=$*
        echo "$filter $APUS_PROVE $APUS_SEED_OFFSET $APUS_SEED" >> .build/calls
        event() {
            printf '{"payload":{"kind":"%s","testID":"NodeTests.S/%s()/S.swift:1:1",' "$1" "$2" >> "$events"
            echo '"instant":{"absolute":0},"issue":{"isKnown":false}}}' >> "$events"
        }
        case "$filter $words" in
        ^NodeTests*crashes*) event testStarted last; event testEnded last ;;
        ^NodeTests*)
            event testStarted fails; event issueRecorded fails; event testEnded fails; event testStarted crashes
            echo '✘ Test fails() recorded an issue with 1 argument seed → 17 at S.swift:1:1'; kill -9 $$ ;;
        ^BoltTests*) ;;
        *) event testStarted passes; event testEnded passes ;;
        esac
        """#

    private let directory: TemporaryDirectory

    init() async throws {
        directory = try TemporaryDirectory()
        try Self.bundle.write(toFile: directory.file("apusPackageTests.xctest"), atomically: false, encoding: .utf8)
        let root: String = ForeignProgram.repository.path
        _ = try await shell(
            """
            (cd '\(root)' && ls -d Tests/*/*Tests) | xargs mkdir -p Tests/Simulation/scripts Tests/System/Packaging
            install -D -t scripts '\(root)/scripts/prove' '\(root)/scripts/test'
            echo 'echo "simulate $*"; echo "replay: simulate --seed 9"; exit 1' > Tests/Simulation/scripts/simulate
            echo 'echo "sites $*"' > Tests/System/Packaging/sites.py
            echo 'exit 1' > scripts/prepare
            echo 'Search.seeds' > Tests/ControlPlane/RaftTests/S.swift; echo .build > .gitignore
            chmod -R +x .; git init; git add .
            git -c user.name=Ada -c user.email=ada@example.com -c commit.gpgsign=false commit -m start
            """)
    }

    private func shell(_ commands: String) async throws -> (status: Int32, output: String) {
        let clean: String = "unset APUS_PROVE APUS_SEED APUS_SEED_OFFSET PROVE_SEEDS SITE_SEEDS; "
        let outcome = try await ForeignProgram(["sh", "-ec", clean + commands], in: directory.url).outcome()
        return (outcome.status, outcome.output.split(separator: " ").joined(separator: " "))
    }

    @Test func `every test of the repository is in exactly one shard`() async throws {
        try await ForeignProgram(["scripts/prove", "--list"], in: ForeignProgram.repository).run()
    }

    @Test(arguments: [
        ("mkdir -p Tests/New/NewTests; scripts/prove raft", "Tests/New/NewTests is in no shard"),
        ("mkdir Tests/System/NewTests; scripts/prove raft", "Tests/System/NewTests is in no shard"),
        ("rmdir Tests/System/DevTests; scripts/prove raft", "DevTests covers no tests"),
        ("scripts/prove nothing", "The shards are:\n base "),
        ("APUS_SEED=x scripts/prove raft", "APUS_SEED must be a whole number"),
        ("scripts/prove traffic", "| FAILED to build | | scripts/prepare test |"),
    ])
    func `a shard that cannot run says why`(commands: String, message: String) async throws {
        let (status, output) = try await shell(commands)
        #expect(status == 1 && output.contains(message), "\(output)")
    }

    @Test func `a shard continues after failures, and names the commit and each replay`() async throws {
        let commit: Substring = try await shell("git rev-parse HEAD").output.prefix(8)
        let offset: Int = try #require(Int(commit.prefix(7), radix: 16))
        let variables: String = "APUS_PROVE=1 APUS_SEED_OFFSET=\(offset)"
        let (status, output) = try await shell("scripts/prove --build . raft package-sites")
        #expect(status == 1)
        let parts: [String] = [
            "at commit \(commit).", "| RaftTests | offset \(offset) | passed", "| FAILED, 2 of 3 tests |",
            "| \(variables) APUS_SEED=17 scripts/test 'NodeTests.S/fails()' |",
            "| \(variables) scripts/test 'NodeTests.S/crashes()' |", "| BoltTests | fixed | FAILED, no tests ran |",
            "simulate --from \(offset + 1) --seeds 100000", "| simulate --seed 9 |", "Shard package-sites passed",
            "sites --seeds \(offset + 3) --limits", "| make prove SHARD=raft APUS_SEED_OFFSET=\(offset) |",
        ]
        for part in parts { #expect(output.contains(part), "\(part)\n\(output)") }
    }

    @Test func `the searches that only compute run from a release build`() async throws {
        let (_, output) = try await shell(
            """
            mkdir -p .build-prove/release; echo 'exit 0' > scripts/prepare
            sed 's/echo "$filter/& release/' apusPackageTests.xctest > .build-prove/release/apusPackageTests.xctest
            echo 'echo "build $APUS_ONLY $*"' > scripts/build; printf '#!/bin/sh\\npwd\\n' > swift; chmod -R +x .
            PATH=$PWD:$PATH scripts/prove data; cat .build/calls
            """)
        #expect(output.contains(/build \S*CRDTTests\S* --build-tests --configuration release/), "\(output)")
        #expect(output.contains(#"^CRDTTests\. release 1"#) && output.contains(#"^RedisTests\. 1"#), "\(output)")
    }

    @Test func `a chosen seed or offset replaces that of the commit`() async throws {
        let (_, output) = try await shell(
            "APUS_SEED=7 APUS_SEED_OFFSET=5 scripts/prove --build . raft || cat .build/calls")
        #expect(output.contains("simulate --from 7 --seeds 1 "), "\(output)")
        #expect(output.contains(#"^RaftTests\. 1 5 7"#), "\(output)")
    }
}
