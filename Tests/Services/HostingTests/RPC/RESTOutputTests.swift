import ApusPrimitives
import ApusRPC
import Hummingbird
import Logging
import NIOCore
import TestSupport
import Testing

@Suite struct RESTOutputTests {
    @Test func `an undeclared status is sent, and logged once`() throws {
        let lines = Locked<[String]>([])
        let logger = Logger(label: "test") { _ in LogRecorder(lines) }
        let method = RPCMethod<Int, Reply<Int>>("Jobs.Start", status: .created)
        let output = RESTOutput(of: method.signature, Reply<Int>.self)
        let request = HTTPRequest(method: .post, scheme: "http", authority: "localhost", path: "/")
        for status in [HTTPResponse.Status.created, .accepted, .accepted] {
            let json = ByteBuffer(bytes: try ResponseJSON.encode(Reply(1, status: status)))
            #expect(try output.message(for: json, to: request, logger: logger).status == status)
        }
        #expect(
            lines.withLock { $0 } == [
                "a method replied with a status that it does not declare method=Jobs.Start status=202"
            ])
    }
}
