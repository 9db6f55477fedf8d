import ApusEtcdAPI
import Foundation
import SwiftProtobuf

/// One step of a trace. A user is one of `TraceGenerator.users`, or nil for a request without a token.
enum TraceStep: CustomStringConvertible {
    case call(UnaryCall, user: String?)
    /// A lock or a campaign. It would block while another lease holds the name, so it is sent only if none does.
    case claim(UnaryCall, user: String?, name: Data, lease: Int64)
    case openStream(Int, user: String?)
    case watch(stream: Int, EtcdWatchRequest)
    /// Waits until all watches have received their expected items, and compares them.
    case settle

    var description: String {
        switch self {
        case .call(let call, let user), .claim(let call, let user, _, _):
            "\(user.map { "as \($0): " } ?? "")\(call)"
        case .openStream(let index, let user): "open watch stream \(index)\(user.map { " as \($0)" } ?? "")"
        case .watch(let stream, let request): "on watch stream \(stream):\n\(request.textFormatString())"
        case .settle: "settle the watches"
        }
    }
}

/// The state of the reference server, from which the generator derives the next step.
struct TraceView {
    var revision: Int64 = 1
    var compacted: Int64 = 0
    var isAuthEnabled = false
    /// The IDs of the active watches of each stream.
    var watches: [[Int64]] = []
}
