import ApusApp
import ApusCoordination
import ApusDeployment
import ApusEtcd
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOSSL

extension ShopCluster {
    private static let maxInstances = 8
    private static let nodeService = "node"
    private static let probeInterval = Duration.seconds(2)

    /// What the supervisor runs. The nodes and the gateways have fixed ports, so only the services can be scaled.
    ///
    /// - Parameter directory: tells the port that a service has taken.
    func servicePlans(directory: ServiceDirectory, hasEventLog: Bool) -> [ServicePlan] {
        let ground = nodes.isEmpty ? [] : [Self.fixed(Self.nodeService, nodes, after: [], access: controlPlane)]
        let after = ground.map(\.name)
        let services = roles.map { role in
            let part: ShopPart = role.parts[0]
            let hasLog = part == .mail && hasEventLog
            // The messages in a log are read only by its own instance.
            let range = (hasLog ? Self.instanceCount : 1)...Self.maxInstances
            return ServicePlan(role.name, replicas: Self.instanceCount, replicaRange: range, after: after) {
                number in
                let id: String = "\(part.rawValue)-\(number)"
                return member(role, number).process {
                    if hasLog, !directory.instances(of: EventLog.service).contains(where: { $0.id == id }) {
                        return nil
                    }
                    // One that is drained is still probed, or it would count as down.
                    return directory.allInstances(of: part.rawValue).first { $0.id == id }.map {
                        "\($0.host):\($0.port)"
                    }
                }
            }
        }
        return (ground + services + [Self.fixed(ShopPart.gateway.rawValue, gateways, after: after)]).map { plan in
            var plan = plan
            plan.probeInterval = Self.probeInterval
            if plan.name != Self.nodeService { plan.grace = AppProcess.shutdownTimeout + .seconds(3) }
            return plan
        }
    }

    private static func fixed(
        _ name: String, _ members: [ClusterMember], after: [String], access: ControlPlaneAccess? = nil
    ) -> ServicePlan {
        ServicePlan(name, replicas: members.count, after: after) { number in
            let member = members[number - 1]
            return member.process(access: access) { member.url.map { String($0.trimmingPrefix(/https?:\/\//)) } }
        }
    }
}

extension ClusterMember {
    fileprivate func process(access: ControlPlaneAccess? = nil, address: @escaping @Sendable () -> String?)
        -> ProcessPlan
    {
        ProcessPlan(ProcessCommand(program, arguments, environment: environment), address: address) {
            guard let address = address() else { return false }
            if let tls = try? access?.tls() {
                var request = HTTPClientRequest(url: "https://\(address)/readyz")
                request.tlsConfiguration = tls
                return (try? await HTTPClient.shared.execute(request, timeout: .seconds(2)))?.status == .ok
            }
            return await Probe.http("http://\(address)/readyz", status: 200).failure(within: .seconds(2)) == nil
        }
    }
}
