import Foundation
import TestSupport
import TestTiers
import Testing

/// Debian's etcdctl 3.4, all commands and flags, against etcd and ours; the script says what it leaves out of the comparison.
@Suite(.tags(.prove, .heavy), .serialized) struct EtcdctlTests {
    @Test(.timeLimit(.minutes(10)))
    func `etcdctl prints the same, of one node and of three`() async throws {
        var words = ["timeout", "580", ForeignProgram.tests.appending(path: "System/scripts/compare-etcdctl").path]
        words += Contender.isEtcd ? ["--self"] : ["--apus", try BuiltProgram.url("apus").path]
        if !Search.isWhole { words.append("--quick") }
        print(try await ForeignProgram(words).run().split(separator: "\n").suffix(70).joined(separator: "\n"))
    }
}
