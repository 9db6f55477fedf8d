import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct CtlOutputTests {
    /// The reader of the first pipe has ended before the command begins.
    @Test(arguments: [
        ("exec 3> >(:); wait $!; \"$@\" >&3", 141, ""),
        ("\"$@\" >/dev/full", 1, "Error: cannot write the output: No space left on device\n"),
        ("\"$@\" --no-such-flag 2>/dev/full", 1, ""),
    ])
    func `output that cannot be written ends the command without a crash`(script: String, status: Int32, said: String)
        async throws
    {
        let server = try await EtcdServer(.etcd(), count: 1)
        let command = [try BuiltProgram.url("apus").path, "ctl", "--endpoints", server.endpointList, "put", "a", "b"]
        let outcome = try await ForeignProgram(["bash", "-c", script, "bash"] + command).outcome()
        #expect(outcome.status == status)
        #expect(outcome.output == said)
        withExtendedLifetime(server) {}
    }
}
