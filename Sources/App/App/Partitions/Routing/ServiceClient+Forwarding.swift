import ApusCoordination
package import ApusPlacement
import HTTPTypes
import NIOCore

extension ServiceClient {
    /// Sends a request on to another partition, and returns its response, whatever the status.
    ///
    /// Both bodies are held in memory. A POST or PATCH is retried only if the other partition has not begun it.
    ///
    /// - Throws: as `send`; `Problem` 503 if the request has been forwarded before.
    package func forward(_ request: Request, to service: String, route: PartitionRoute) async throws -> Response {
        do {
            guard !request.isForwardedByPartition else {
                throw Problem.unavailable(
                    "The key of this request is moving to another partition.", policy: "partition",
                    retryAfter: .seconds(1))
            }
            let outgoing: ServiceRequest = try await ServiceRequest(forwarding: request)
            let received: ServiceResponse = try await PartitionRoute.$current.withValue(route) {
                try await send(outgoing, to: service)
            }
            var response: Response = Response(forwarding: received)
            if received.status >= 500, response.headers[.failedService] ?? service == service {
                response.headers[.failedService] = Self.otherPartition(of: service)
            }
            return response
        } catch let problem as Problem {
            throw problem.caused(by: Self.otherPartition(of: service))
        }
    }
}

extension Request {
    /// Whether another partition has forwarded the request, in which case it is not forwarded again.
    package var isForwardedByPartition: Bool { headers.contains(.partitionForwarded) }
}

extension ServiceRequest {
    fileprivate init(forwarding request: Request) async throws {
        // The host has limited the length.
        let content: ByteBuffer = try await request.body.collect(upTo: .max)
        self.init(request.method.rawValue, request.head.path ?? "/")
        // The host may have decoded segments that are not ASCII.
        path = target
        // This is decided by the method alone, because the handler may not know the header Idempotency-Key.
        if !isRepeatable { effect = .other }
        headers = request.headers.endToEnd.map { ($0.name.canonicalName, $0.value) }
        headers.append((ServicePartitions.forwardedHeader, "1"))
        if let authority = request.head.authority, !authority.isEmpty { headers.append(("host", authority)) }
        body = content.readableBytes > 0 ? Array(content.readableBytesView) : nil
        timeout = Deadline.current?.remaining(at: TimeSource.continuous.now())
    }
}

extension Response {
    fileprivate init(forwarding response: ServiceResponse) {
        let fields: HTTPFields = HTTPFields(
            response.headers.compactMap { name, value in HTTPField.Name(name).map { HTTPField(name: $0, value: value) }
            })
        self.init(
            status: HTTPResponse.Status(code: response.status), headers: fields.endToEnd,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: response.body)))
    }
}

extension HTTPFields {
    private static let perConnection: Set<String> = [
        "connection", "expect", "host", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
        "upgrade",
    ]

    fileprivate var endToEnd: HTTPFields { filter { !Self.perConnection.contains($0.name.canonicalName) } }
}

extension HTTPField.Name {
    fileprivate static let partitionForwarded: Self = Self(ServicePartitions.forwardedHeader)!
    fileprivate static let failedService: Self = Self(ServiceResponse.failedServiceHeader)!
}
