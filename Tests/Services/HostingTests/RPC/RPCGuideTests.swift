import TestSupport
import Testing

/// docs/guides/services/rest-and-json-rpc.md shows what `Arith` and `ArithGuide` compile.
@Suite struct RPCGuideTests {
    @Test func `every sample of the page is compiled`() throws {
        let page = try PageSamples.blocks(of: "docs/guides/services/rest-and-json-rpc.md", from: "```swift", to: "```")
        let code = try PageSamples.blocks(
            of: "Tests/Services/HostingTests/RPC/Arith.swift", from: "// Guide", to: "// End")
        #expect(page == code)
        #expect(code.count == 4)
    }
}
