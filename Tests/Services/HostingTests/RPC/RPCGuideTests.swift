import TestSupport
import Testing

/// docs/guides/services/rest-and-json-rpc.md shows what `Arith` and `ArithGuide` compile.
@Suite struct RPCGuideTests {
    @Test func `every sample of the page is compiled`() throws {
        let code = try PageSamples.blocks(
            of: "Tests/Services/HostingTests/RPC/Arith.swift", from: "// Guide", to: "// End")
        #expect(try PageSamples.missing(code, from: "docs/guides/services/rest-and-json-rpc.md") == [])
        #expect(code.count == 4)
    }
}
