import ApusHosting
import ApusJSON
import HTTPTypes
import Hummingbird
import NIOCore

/// The fields of a request's query and body together, as the API of Prometheus takes them.
struct QueryFields: Sendable {
    private static let maximumFields = 256

    let form: FormFields

    /// - Throws: `Problem` 400 for invalid text or more than 256 fields; the error of reading the body.
    init(_ request: Request, _ context: ServiceContext) async throws {
        let body = String(buffer: try await request.body.collect(upTo: context.maxUploadSize))
        let texts: [String] = [request.uri.query ?? "", body].filter { !$0.isEmpty }
        form = try FormFields(encoded: texts.joined(separator: "&"), maxFields: Self.maximumFields)
    }

    /// The last value of a field; nil if there is none, or it is empty.
    subscript(name: String) -> String? { form[name].isEmpty ? nil : form[name] }

    func all(_ name: String) -> [String] { form.values(name) }

    /// - Throws: `Problem` 400 if the field is present and `parse` returns nil.
    func value<Value>(_ name: String, as what: String, _ parse: (String) -> Value?) throws -> Value? {
        guard let text = self[name] else { return nil }
        guard let value = parse(text) else { throw Problem.badRequest("\(name) must be \(what).", field: name) }
        return value
    }
}

extension Response {
    init(json value: some Encodable, status: Int = 200) throws {
        self.init(jsonBytes: try JSONCoding.encode(value), status: status)
    }

    init(jsonBytes: [UInt8], status: Int = 200) {
        self.init(
            status: HTTPResponse.Status(code: status),
            headers: [.contentType: "application/json", .xContentTypeOptions: "nosniff", .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: jsonBytes)))
    }
}
