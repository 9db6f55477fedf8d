import ApusAuthorization
import ApusHTTP
public import ApusHosting
import ApusPrimitives
public import ApusRPC
import NIOCore

extension HostSettings {
    /// Adds the host to the mesh: its ports accept mutual TLS, every request is checked against the member's policy,
    /// and it registers its identity. The host runs the member, so a member can join only one host.
    public mutating func join(_ member: MeshMember) {
        let policy = member.policy
        mesh = HostMesh(
            tls: member.tls, member: member, waitUntilReady: { try await member.waitUntilReady() },
            check: { HostMesh.Verdict(policy.check(MeshRequest($0))) },
            decide: { call in
                let verdict = await policy.decide(MeshRequest(call))
                call.reply?.withLock { $0 = HostMesh.Reply(verdict) }
                return HostMesh.Verdict(verdict) ?? .refuse(.internalError())
            },
            checkPaths: {
                if let denial = await policy.denial(of: MeshRequest($0), calling: $1) {
                    throw Problem.denied(denial, policy: "mesh")
                }
            })
        mesh?.allowsOtherAccount = member.allowsOtherAccount
    }
}

extension ServiceClientSettings {
    /// Calls mesh instances by mutual TLS as this member, and other instances in plaintext. Run the member yourself
    /// unless a host has joined with it.
    public mutating func join(_ member: MeshMember) {
        mutualTLS = member.tls
    }
}

extension MeshRequest {
    fileprivate init(_ call: HostMesh.Call) {
        var http = HTTP(host: call.host ?? "", method: call.method, path: call.target) { name in
            let values = call.header(name)
            return values.isEmpty ? nil : values.joined(separator: name == "cookie" ? "; " : ",")
        }
        http.headerNames = call.headerNames
        let local = call.peer.localAddress
        self.init(
            principal: call.peer.identity, sourceAddress: call.peer.address?.ipAddress ?? "",
            destinationAddress: local?.ipAddress ?? "", port: local?.port ?? 0, http: http)
    }
}

extension HostMesh.Reply {
    fileprivate init(_ verdict: MeshVerdict) {
        self.init()
        if case .allow(let admission) = verdict {
            headerEdits = { has in
                let (removed, added) = admission.responseChanges.resolved(has: has)
                return (removed, added.map { ($0.name, $0.value) })
            }
        }
        guard case .deny(let denial) = verdict, let response = denial.response else { return }
        headerEdits = { _ in ([], response.headers.map { ($0.name, $0.value) }) }
        self.denial = (response.status, response.body)
    }
}

extension HostMesh.Verdict {
    fileprivate init?(_ verdict: MeshVerdict) {
        switch verdict {
        case .pending: return nil
        case .allow(let admission):
            self = .allow(
                target: admission.path, removing: admission.removedHeaders,
                adding: admission.addedHeaders.map { ($0.name, $0.value) })
        case .deny(let denial): self = .refuse(Problem.denied(denial, policy: "mesh"))
        }
    }
}
