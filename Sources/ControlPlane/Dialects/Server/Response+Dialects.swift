import ApusJSON
import HTTPTypes
import Hummingbird
import NIOCore

extension Response {
    init(_ body: ByteBuffer, type: String, status: HTTPResponse.Status = .ok) {
        self.init(status: status, headers: [.contentType: type], body: ResponseBody(byteBuffer: body))
    }

    static func json(_ value: JSONValue, status: HTTPResponse.Status = .ok) -> Response {
        Response(ByteBuffer(bytes: value.bytes), type: "application/json", status: status)
    }

    static func text(
        _ text: String, status: HTTPResponse.Status = .ok, type: String = "text/plain; charset=utf-8"
    ) -> Response {
        Response(ByteBuffer(string: text), type: type, status: status)
    }
}

extension Problem {
    /// 501, for a feature of the original product that Apus lacks.
    static func notSupported(_ feature: String) -> Problem {
        Problem(status: 501, detail: "\(feature) is not supported by Apus.")
    }
}
