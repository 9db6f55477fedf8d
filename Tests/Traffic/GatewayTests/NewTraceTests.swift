import ApusObservability
import ApusPrimitives
import NIOCore
import Testing

@testable import ApusGateway

@Suite struct NewTraceTests {
    @Test func `the header encodes the context of the span`() {
        var random = SeededRandom(seed: 1)
        for _ in 0..<200 {
            let trace = NewTrace(using: &random)
            var text = ByteBuffer()
            HeadWriter.write(to: &text) { trace.write(to: &$0) }
            #expect(String(buffer: text) == trace.context.traceparent)
        }
    }
}
