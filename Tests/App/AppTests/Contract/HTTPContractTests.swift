import ApusTesting
import Testing

@testable import ApusApp

/// The verdicts on statuses, headers and idempotency keys.
struct HTTPContractTests {
    private struct Edit: Codable {
        let text: String
        let tag: String?
        let key: String?
    }

    private typealias Method = RPCMethod<Edit, Reply<Int>>

    @TaskLocal private static var method = Method("A.B")

    private enum Wiki: App {
        static var components: [any Component.Type] { [Pages.self] }
    }

    private enum Pages: Component {
        static func build(_ app: ComponentContext) {
            if method.signature.idempotencyKey == nil {
                app.expose(method, to: .anyone) { _ in Reply(1) }
            } else {
                app.expose(method, to: .anyone) { _, _ in Reply(1) }
            }
        }
    }

    /// Returns for each change whether it is compatible.
    private func verdicts(_ before: Method, _ after: Method) async throws -> [Bool] {
        let old = try await Self.$method.withValue(before) { try await AppContract.of(Wiki.self) }
        return try await Self.$method.withValue(after) { try await AppContract.of(Wiki.self) }
            .changes(since: old).map(\.isCompatible)
    }

    @Test func `a status may go, but not come`() async throws {
        #expect(try await verdicts(Method("A.B"), Method("A.B", status: .ok)) == [])
        #expect(try await verdicts(Method("A.B"), Method("A.B", status: .ok, .created)) == [false])
        #expect(try await verdicts(Method("A.B", status: .created), Method("A.B")) == [false])
        #expect(try await verdicts(Method("A.B", status: .ok, .created), Method("A.B")) == [true])
    }

    @Test func `a member keeps its header, and a response its headers`() async throws {
        let tagged = Method("A.B", headers: ["If-Match": "tag"])
        #expect(try await verdicts(Method("A.B"), tagged) == [false])
        #expect(try await verdicts(tagged, Method("A.B", headers: ["X-Tag": "tag"])) == [false])
        #expect(try await verdicts(tagged, Method("A.B", headers: ["if-match": "tag"])) == [true])
        #expect(try await verdicts(Method("A.B"), Method("A.B", responseHeaders: ["ETag"])) == [true])
        #expect(try await verdicts(Method("A.B", responseHeaders: ["ETag"]), Method("A.B")) == [false])
    }

    @Test func `an idempotency key may come, but not go`() async throws {
        let byHand = Method("A.B", headers: ["Idempotency-Key": "key"])
        let declared = Method("A.B", idempotencyKey: "key")
        #expect(try await verdicts(byHand, declared) == [true])
        #expect(try await verdicts(declared, byHand) == [false])
    }
}
