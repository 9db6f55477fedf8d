import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ConfigCommandTests {
    @Test(.tags(.prove)) func `an operator's day with apus ctl config, on etcd`() async throws {
        let server = try await EtcdServer(.etcd())
        let program = [
            try BuiltProgram.url("apus").path, "ctl", "--endpoints", server.endpointList, "--command-timeout", "60s",
            "--dial-timeout", "60s", "config",
        ]
        @discardableResult
        func ctl(_ line: String, input: String = "", status: Int32 = 0) async throws -> String {
            let outcome = try await ForeignProgram(
                program + line.split(separator: " ").map(String.init), in: server.folder.url
            ).outcome(input: input)
            #expect(outcome.status == status, "\(line): \(outcome.output)")
            return outcome.output
        }
        try await ctl("schema order -", input: "limit: int\npool: int 1..9\npassword: string")
        try await ctl("set order limit 200 -m sale")
        #expect(try await ctl("publish order/db.yml -", input: "pool: 10", status: 3).contains("line 1: pool: must be"))
        try await ctl("publish order/db.yml -", input: "pool: 2")
        try await ctl("draft order/db.yml -", input: "pool: 3")
        #expect(try await ctl("diff order/db.yml").contains("- pool: 2\n+ pool: 3"))
        try await ctl("publish order/db.yml --tag canary")
        #expect(try await ctl("show order --tag canary").contains("pool=3\nlimit=200"))
        #expect(try await ctl("promote order/db.yml --expect 1", status: 1).contains("is at version 2, not 1"))
        try await ctl("rollback order/db.yml 1")
        #expect(try await ctl("history order -w json").contains(#""note":"sale""#))
        try await ctl("keygen key")
        try await ctl("set order/login.properties password --secret --key-file key", input: "hunter\n")
        #expect(try await ctl("show order --key-file key").contains("pool=2\nlimit=200\npassword=******"))
        try Data([0xFE, 0xED, 0]).write(to: server.folder.url.appending(path: "store.jks"))
        try await ctl("publish order/store.jks store.jks")
        #expect(try await ctl("get order/store.jks -w json").contains("/u0A"))
        try await ctl("export out")
        try await ctl("import out -n copy")
        let token = try await ctl("grant bob read -n copy").trimmingCharacters(in: .newlines)
        #expect(try await ctl("get order/db.yml -n copy --token \(token)") == "pool: 2")
        #expect(try await ctl("delete order -n copy --token \(token)", status: 1).contains("bob has no permission"))
    }
}
