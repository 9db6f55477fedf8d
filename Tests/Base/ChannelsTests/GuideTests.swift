import TestSupport
import Testing

/// docs/guides/base/channels.md shows what `GuideSamples` compiles and runs.
@Suite struct GuideTests {
    @Test func everySampleOfThePageIsCompiled() throws {
        let page = try PageSamples.blocks(of: "docs/guides/base/channels.md", from: "```swift", to: "```")
        let samples = try PageSamples.blocks(
            of: "Tests/Base/ChannelsTests/GuideSamples.swift", from: "// Guide", to: "// End")
        #expect(samples.count > 10)
        #expect(page.count == samples.count)
        #expect(try PageSamples.missing(samples, from: "docs/guides/base/channels.md") == [])
    }
}
