import Foundation
import TestSupport
import TestTiers
import Testing

/// Runs all commands and flags of Debian's etcdctl 3.4 against etcd and Apus. The script lists what it does not
/// compare.
@Suite(.tags(.prove, .heavy), .serialized) struct EtcdctlTests {
    @Test(.timeLimit(.minutes(10)))
    func `etcdctl prints the same output, with one node and with three`() async throws {
        var words = ["timeout", "580", ForeignProgram.tests.appending(path: "System/scripts/compare-etcdctl").path]
        words += Contender.isEtcd ? ["--self"] : ["--apus", try BuiltProgram.url("apus").path]
        if !Search.isWhole { words.append("--quick") }
        print(try await ForeignProgram(words).run().split(separator: "\n").suffix(70).joined(separator: "\n"))
    }
}
