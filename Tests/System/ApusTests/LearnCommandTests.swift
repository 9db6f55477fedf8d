import Foundation
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct LearnCommandTests {
    static let seeds: [UInt64] = Search.seeds(3, of: 1...1_000)

    private func learn(_ words: String) async throws -> (status: Int32, output: String) {
        let program = try BuiltProgram.url("apus").path
        return try await ForeignProgram([program, "learn"] + words.split(separator: " ").map(String.init)).outcome()
    }

    /// Also checks that a run is deterministic across processes.
    @Test func `the diagrams of the page are what the command prints`() async throws {
        let blocks = try PageSamples.blocks(of: "docs/guides/control-plane/agreement.md", from: "```console", to: "```")
        #expect(blocks.count == 2)
        for block in blocks {
            let command = block.prefix { $0 != "\n" }
            let output = try await learn(String(command.dropFirst("$ apus learn ".count))).output
            #expect("\(command)\n\(output)" == block + "\n")
        }
    }

    @Test(arguments: [
        ("2pc", "Agreed: commit."), ("2pc --vote-no p2", "p2 decides abort: it cannot commit"),
        ("2pc --crash c@before:commit", "Two-phase commit blocks."),
        ("2pc --crash c@before:commit --restart c@40", "Agreed: commit."),
        ("2pc --lose commit:p2 --duplicate 100", "commit (lost)"), ("2pc --ticks 1", "Not over yet"),
        ("2pc --crash c@after:no", "had no effect: c never sent or received that message"),
        ("3pc --crash c@before:commit", "without the coordinator"),
        ("3pc --partition c,p1@after:precommit", "Wrong decision: c decided commit, and p2 decided abort."),
        ("3pc --crash c@after:precommit --crash p1@5 --crash p2@5 --crash p3@5 --restart p1@9", "A node that was down"),
        ("3pc --chaos --no-partitions --seed 5", "the faults end"),
        ("paxos --crash p1@after:accept:2", "p2 gives up v2"), ("paxos --duel", "The proposers duel"),
        ("paxos --decrees 2 --duel", "The proposers duel"), ("paxos --loss 100", "No message arrives."),
        ("paxos --nodes 5 --crash a1 --crash a2 --crash a3", "A majority is unavailable: a decision needs 3"),
        ("paxos --decrees 3 --crash n1@after:accept:3", "Agreed: the log is v1, v2, v3."),
        ("raft --crash n1@after:append:5", "Agreed: the log is no-op, v1"), ("raft --duel", "vote for themselves"),
        ("raft --partition n1/n2", "A majority is unavailable"),
        ("raft --partition n1/n2 --heal 90 --pre-vote", "Agreed"),
    ])
    func `a run ends with its outcome`(words: String, expected: String) async throws {
        let (status, output) = try await learn(words)
        #expect(status == 0 && output.replacing("\n", with: " ").contains(expected), "\(output)")
    }

    @Test(arguments: seeds)
    func `the Raft core agrees under chaos, and a seed gives the same run again`(seed: UInt64) async throws {
        let output = try await learn("raft --chaos --commands 3 --seed \(seed)").output
        #expect(output.contains("\nAgreed: the log is"))
        guard seed == Self.seeds[0] else { return }
        // The default is 1.
        let flag: String = seed == 1 ? "" : "--seed \(seed)"
        #expect(try await learn("raft --chaos --commands 3 \(flag)").output == output)
    }

    @Test func `the Mermaid diagram has only statements and comments`() async throws {
        let lines = try await learn("paxos --decrees 1 --duel --lose promise --mermaid").output.split(separator: "\n")
        let statement = /\s{4}(participant n\d|%% .*|(n\d(->>|-x)n\d|Note over n\d(,n\d)?): ([^#;<]|#\d+;)+)/
        #expect(
            lines.first == "sequenceDiagram" && lines.dropFirst().allSatisfy { $0.wholeMatch(of: statement) != nil })
        #expect(lines.contains("    n2-xn1: t1 promise 1.n1 (lost)"))
    }

    @Test(arguments: [
        ("2pc --crash p9", "there is no node 'p9'; there are c, p1, p2, p3"),
        ("2pc --crash c@after:precommit", "there is no message 'precommit'"), ("2pc --crash c@soon", "expected a tick"),
        ("2pc --crash c@10001", "expected a tick from 0 to 10000"), ("2pc --crash c@after:yes:0", "counted from 1"),
        ("2pc --restart c@3", "c never crashes"), ("2pc --crash c --restart c", "expected a tick, as in c@40"),
        ("2pc --vote-no c", "there is no participant 'c'"), ("3pc --partition c/c", "c is named twice"),
        ("3pc --partition c,p1 --nodes 1", "all nodes are in one group"),
        ("3pc --heal 3", "--heal needs a --partition"),
        ("paxos --duel --proposers 1", "needs at least two proposers"), ("paxos --decrees 21", "expected 1 to 20"),
        ("raft --nodes 0", "--nodes 0: expected 1 to 9"), ("raft --loss 101", "expected 0 to 100"),
        ("raft --chaos --delay 2", "leave them out"), ("raft --lose vote:n1:n2", "expected <message> or"),
    ])
    func `a wrong flag is named, with the usage of its protocol`(words: String, expected: String) async throws {
        let (status, output) = try await learn(words)
        #expect(status == 64 && output.contains(expected), "\(output)")
        #expect(output.contains("Usage: apus learn \(words.prefix { $0 != " " })"))
    }
}
