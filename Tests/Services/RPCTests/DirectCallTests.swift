import ApusRPC
import Testing

@Suite struct DirectCallTests {
    private struct Note: Codable, Equatable {
        let id: String
        let text: String
    }

    private let put: RPCMethod<Note, Note> = RPCMethod("Notes.Put", rest: "PUT /notes/{id}")
    private let clear: RPCMethod<NoContent, NoContent> = RPCMethod("Notes.Clear")

    @Test func `merged services keep their order, and are called as the current caller`() async throws {
        let services = RPCService.merged([
            RPCService("Notes") { $0.on(put) { Note(id: $0.id, text: try Caller.current.user) } },
            RPCService("Other") { _ in },
            RPCService("Notes") { $0.on(clear) { $0 } },
        ])
        #expect(services.map(\.signatures) == [[put.signature, clear.signature], []])
        let note = try await Caller.$current.withValue(Caller(user: "ada")) {
            try await services[0].call(put, Note(id: "1", text: ""))
        }
        #expect(note == Note(id: "1", text: "ada"))
        #expect(try await services[0].call(clear, NoContent()) == NoContent())
        let problem = await #expect(throws: Problem.self) { try await services[1].call(put, note) }
        #expect(problem?.status == 501)
    }

    @Test func `a method describes its REST request`() throws {
        #expect(put.signature.restMethod == "PUT" && put.signature.restPath == "/notes/{id}")
        let request = try put.exampleRequest(Note(id: "a b", text: "hi"))
        #expect(request.target == "/notes/a%20b" && request.body == #"{"text":"hi"}"#)
    }
}
