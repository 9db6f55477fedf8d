import ApusHTTP
import NIOCore

extension GatewaySettings {
    /// The limits that the request parser needs. Passing only these avoids copying all settings for each request.
    var headLimits: RequestHead.Limits { (maxTargetBytes, maxHeaderFields) }
}

extension RequestHead {
    typealias Limits = (targetBytes: Int, fields: Int)

    /// Parses a head within the gateway's limits, and rejects requests that the gateway does not forward.
    mutating func parse(_ head: ByteBuffer, within limits: Limits) throws(RequestFault) {
        try parse(head, maxTargetBytes: limits.targetBytes, maxFields: limits.fields)
        guard method != .trace else { throw .methodRefused }
        guard wantsWebSocket || method == .connect else { return noteUpgrade() }
        // WebSocket and CONNECT requests open a tunnel. Reject them if they have a body, because the gateway and the
        // service could disagree on where the tunnel begins. A WebSocket request must also use GET.
        guard body == .none, !wantsWebSocket || method == .get else { throw .upgradeRefused }
        if method == .connect { body = .untilClose }
    }

    /// Whether this is a gRPC request. gRPC-Web does not count, since it is ordinary HTTP.
    var isGRPC: Bool {
        method == .post
            && withValue(of: "content-type") { type in
                guard let type, type.starts(with: "application/grpc".utf8) else { return false }
                return type.count == 16 || type[16] != UInt8(ascii: "-")
            }
    }
}
