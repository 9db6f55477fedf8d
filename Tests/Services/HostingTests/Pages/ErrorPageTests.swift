import ApusHosting
import ApusRPC
import TestSupport
import Testing

struct ErrorPageTests {
    @Test func `a form that is too long gets a page`() async throws {
        try await HostBench.run(changing: {
            $0.maxBodyBytes = 10
            $0.errorFormat = .withPages { "<h1>\($0.status)</h1>" }
        }) { bench in
            let head = "POST /notes HTTP/1.1\r\nHost: localhost\r\nAccept: text/html\r\nContent-Length: 11\r\n\r\n"
            let response = try await bench.ask(head + "title=12345")
            #expect(response.bodyText == "<h1>413</h1>")
        }
    }
}
