import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.prove, .heavy)) struct KubernetesStoreTests {
    @Test(.timeLimit(.minutes(10)))
    func `Kubernetes runs on three members through a rolling restart, and no watch ends`() async throws {
        let script = ForeignProgram.tests.appending(path: "System/Kubernetes/rolling_restart.py").path
        let programs = URL(filePath: try CondaProgram.path("kube-apiserver", in: "kubernetes"))
            .deletingLastPathComponent()
        let words = [
            "timeout", "580", script, "--apus", try BuiltProgram.url("apus").path, "--kubernetes", programs.path,
        ]
        print(
            try await ForeignProgram(words + (Search.isWhole ? ["--rounds=5", "--compaction-seconds=20"] : [])).run())
    }
}
