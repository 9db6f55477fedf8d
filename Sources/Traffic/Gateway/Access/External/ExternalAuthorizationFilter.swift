import ApusAuthorization
import ApusHTTP
import ApusJSON
import ApusTraffic
import NIOCore

/// Holds a request until an external authorization service has decided on it.
struct ExternalAuthorizationFilter: RequestFilter {
    private let check: ExternalCheck
    private let forwarding: Forwarding

    init(_ authorization: ExternalAuthorization, worker: Worker) {
        var cluster = authorization.cluster
        if authorization.check.style == .envoyGRPC { cluster?.version = .http2 }
        check = authorization.check
        forwarding = Forwarding(label: "(external authorization)", to: cluster, worker: worker)
        forwarding.timeout = TimeAmount(check.timeout)
        // `check.maxBodyBytes` already limits the body that is sent to the authorization service.
        forwarding.limits.maxBodyBytes = .max
        // An authorization request has no side effects, so it can be retried whatever its method.
        forwarding.retries.repeatsAnyMethod = true
    }

    func inspect(_ request: Request) -> Verdict {
        var subject = subject(of: request)
        if check.maxBodyBytes > 0, request.head.method != .connect {
            guard request.isComplete || request.bodyBytes > check.maxBodyBytes else {
                return request.awaitBody(upTo: check.maxBodyBytes, then: self)
            }
            subject.isPartial = request.bodyBytes > check.maxBodyBytes
            guard !subject.isPartial || check.allowsPartialBody else {
                return .reply(LocalReply(.payloadTooLarge(limit: check.maxBodyBytes)))
            }
            subject.body = request.heldBody.map { Array($0.readableBytesView.prefix(check.maxBodyBytes)) } ?? []
        }
        guard let message = check.message(about: subject), let (head, body) = encode(message, for: request) else {
            return .reply(LocalReply(.badRequest("This request cannot be passed to the authorization service.")))
        }
        // If too many checks are pending, reject the request even if `failsOpen` is set. Letting it pass would allow a
        // client to bypass authorization by flooding the gateway.
        guard let sent = request.worker.detachedRequest(from: request.peer, isHTTP2: check.style == .envoyGRPC) else {
            return .reply(
                LocalReply(.unavailable("Too many requests wait for authorization.", retryAfter: .seconds(1))))
        }
        sent.head = head
        sent.forwarded = request.forwarded
        request.isAuthorizedExternally = true
        request.filterDelay += TimeAmount(check.timeout)
        sent.send(body, by: forwarding, observer: PendingCheck(check, about: subject, of: request, sentAs: sent))
        return .later
    }

    private func subject(of request: Request) -> ExternalCheck.Subject {
        func fields(of head: RequestHead, trustsForwarded: Bool) -> [ExternalCheck.Header] {
            head.fields.filter { field in
                switch field.kind {
                case .forwarded, .forwardedHost, .forwardedProto: trustsForwarded
                default: field.kind.isEditable || field.kind == .contentLength
                }
            }.map { ExternalCheck.Header(name: head.text($0.name).lowercased(), value: head.text($0.value)) }
        }
        var headers = fields(of: request.head, trustsForwarded: request.trustsForwarded)
        // An earlier filter removed the headers that only the authorization service may set. That service may still
        // need the client's values to make its decision, so copy them from the original request.
        if let received = request.received {
            headers += fields(of: received, trustsForwarded: false).filter {
                check.reserves($0.name) && request.header($0.name) == nil
            }
        }
        // The host in `described` comes from the URL or `Host`, never from `X-Forwarded-Host`, which can be forged.
        var described = MeshRequest(request)
        described.sourceAddress = request.provenClientAddress
        return ExternalCheck.Subject(described, scheme: request.isSecure ? "https" : "http", headers: headers)
    }

    private func encode(_ message: ExternalCheck.Message, for request: Request) -> (RequestHead, ByteBuffer)? {
        var (out, body) = (ByteBuffer(), ByteBuffer())
        out.writeString("\(message.method) \(message.target) HTTP/1.1\r\n")
        out.writeField("host", message.host ?? "")
        for header in message.headers { out.writeField(header.name, header.value) }
        if check.style == .envoyGRPC {
            out.writeField("content-type", "application/grpc")
            body.writeInteger(UInt8(0))
            body.writeInteger(UInt32(message.body.count))
        }
        body.writeBytes(message.body)
        out.writeField("content-length", String(body.readableBytes))
        out.writeStaticString("\r\n")
        var head = RequestHead()
        return (try? head.parse(out, maxTargetBytes: .max, maxFields: .max)).map { (head, body) }
    }
}

extension Request {
    /// A client address that cannot be forged. If the peer is a proxy listed in `trustedProxies`, this is the client
    /// address that the proxy reports. Otherwise it is the peer's own address.
    var provenClientAddress: String { forwarded?.isListed == true ? clientAddress : peer.address }
}

extension MeshRequest {
    /// Describes a request for authorization checks. A Kubernetes `Gateway` may declare port 443 but listen on 8443.
    /// Its listener is then named "443", and the checks use that declared port.
    init(_ request: Request) {
        let head = request.head
        let http = HTTP(host: request.authority ?? "", method: request.method, path: request.target) { name in
            let values = head.values(of: name)
            return values.isEmpty ? nil : values.joined(separator: name == "cookie" ? "; " : ",")
        }
        self.init(
            principal: request.peer.mutual?.identity, sourceAddress: request.peer.address,
            destinationAddress: request.peer.localSocket?.sourceAddress ?? "",
            port: Int(request.peer.listener) ?? request.peer.port, http: http)
    }
}
