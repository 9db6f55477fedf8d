package import ApusHTTP
package import ApusPrimitives
package import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore
package import ServiceLifecycle

/// A host's interface to the service mesh. The implementation, with its dependencies, is in the module `ApusMesh`.
package struct HostMesh: Sendable {
    /// An HTTP request to authorize. An RPC call is described as the request that gRPC would send for it.
    package struct Call: Sendable {
        package let peer: MutualPeer
        package var host: String?
        package var method = "POST"
        package var target: String
        /// Returns the values of a header, given its name in lower case.
        package var header: @Sendable (String) -> [String] = { _ in [] }
        /// The names of all headers, in lower case.
        package var headerNames: @Sendable () -> [String] = { [] }
        /// Collects the authorization service's edits to the response headers; nil for an RPC call.
        package var reply: Locked<Reply>?

        /// A copy of the call without redundant slashes in its path; nil if the path has no such slashes. The router
        /// ignores such slashes, so a rule for `/admin` must also apply to `//admin/`.
        var asRouted: Call? {
            let path = target.utf8.prefix { $0 != UInt8(ascii: "?") }
            let routed = "/" + path.split(separator: UInt8(ascii: "/")).map(Substring.init).joined(separator: "/")
            guard routed.utf8.count < path.count else { return nil }
            var call = self
            call.target = routed + target[path.endIndex...]
            return call
        }
    }

    /// The changes that an external authorization service makes to the response.
    package struct Reply: Sendable {
        package typealias HeaderEdits = (removed: [String], added: [(name: String, value: String)])

        /// A closure that returns the header changes. Its argument tests whether the response has a given header.
        package var headerEdits: (@Sendable (_ has: (String) -> Bool) -> HeaderEdits)?
        /// The response to send for a denied request, instead of the default `Problem`.
        package var denial: (status: Int, body: [UInt8])?

        package init() {}

        func editHeaders(of response: inout Response) {
            guard let headerEdits else { return }
            let (removed, added) = headerEdits { name in response.headers.contains { $0.name.canonicalName == name } }
            for name in removed.compactMap({ HTTPField.Name($0) }) { response.headers[name] = nil }
            for (name, value) in added {
                if let name = HTTPField.Name(name) { response.headers.append(HTTPField(name: name, value: value)) }
            }
        }

        var response: Response? {
            guard let denial else { return nil }
            var response = Response(
                status: .init(code: denial.status), body: .init(byteBuffer: ByteBuffer(bytes: denial.body)))
            editHeaders(of: &response)
            return response
        }
    }

    package enum Verdict: Sendable {
        /// Allows the request, after removing and adding these headers. A non-nil `target` replaces its path and query.
        case allow(target: String?, removing: [String], adding: [(name: String, value: String)])
        case refuse(Problem)
    }

    let tls: MutualTLS
    /// This host's membership in the mesh. It runs in the background, and keeps the certificate and the policy current.
    let member: any Service
    let waitUntilReady: @Sendable () async throws -> Void
    /// Whether the host may register under its name even if its certificate was issued to a different service.
    package var allowsOtherAccount = false
    /// Authorizes a call synchronously, or returns nil if the asynchronous `decide` is needed.
    let check: @Sendable (Call) -> Verdict?
    let decide: @Sendable (Call) async -> Verdict
    /// Authorizes an RPC call. A method is reachable at several HTTP paths. All of them are checked, so that a caller
    /// cannot avoid a rule by using another path.
    let checkPaths: @Sendable (Call, [CallPath]) async throws -> Void

    package init(
        tls: MutualTLS, member: any Service, waitUntilReady: @escaping @Sendable () async throws -> Void,
        check: @escaping @Sendable (Call) -> Verdict?, decide: @escaping @Sendable (Call) async -> Verdict,
        checkPaths: @escaping @Sendable (Call, [CallPath]) async throws -> Void
    ) {
        (self.tls, self.member, self.waitUntilReady) = (tls, member, waitUntilReady)
        (self.check, self.decide) = (check, decide)
        self.checkPaths = checkPaths
    }

    func verdict(on call: Call) async -> Verdict {
        if let verdict = check(call) { verdict } else { await decide(call) }
    }

    private func verdict(on call: Call, reply: inout Reply) async -> Verdict {
        if let verdict = check(call) { return verdict }
        var call = call
        let filled = Locked(Reply())
        call.reply = filled
        let verdict = await decide(call)
        reply = filled.withLock { $0 }
        return verdict
    }

    /// Returns the request with the authorization policy's changes to its target and headers. Throws if it is denied.
    func admitted(_ request: Request, from peer: MutualPeer, reply: inout Reply) async throws(Problem) -> Request {
        var call = Call(request, from: peer)
        switch await verdict(on: call, reply: &reply) {
        case .refuse(let problem): throw problem
        case .allow(let target, let removed, let added):
            var head = request.head
            if let target { (head.path, call.target) = (target, target) }
            if let routed = call.asRouted, case .refuse(let problem) = await verdict(on: routed, reply: &reply) {
                throw problem
            }
            for name in removed.compactMap({ HTTPField.Name($0) }) { head.headerFields[name] = nil }
            for (name, value) in added {
                if let name = HTTPField.Name(name) { head.headerFields.append(HTTPField(name: name, value: value)) }
            }
            return Request(head: head, body: request.body)
        }
    }
}

extension HostMesh.Call {
    init(_ request: Request, from peer: MutualPeer) {
        let fields = request.headers
        self.init(
            peer: peer, host: request.head.authority, method: request.method.rawValue, target: request.head.path ?? "/"
        ) { name in HTTPField.Name(name).map { fields[values: $0] } ?? [] }
        headerNames = { fields.map(\.name.canonicalName) }
    }
}
