import ApusDeployment
import ApusPrimitives
import Foundation

/// The nftables rules that redirect the connections of a network namespace to its sidecar.
///
/// They remain if the sidecar is killed or fails, so connections are refused instead of bypassing it.
struct RedirectRules {
    private static let table = "inet apus_sidecar"
    /// The script that deletes the table. It adds the table first, because deleting a missing one is an error.
    private static let removal = "add table \(table); delete table \(table);"

    /// The service's port and the sidecar's port that replaces it; nil for a service that only makes calls.
    let inbound: (from: Int, to: Int)?

    /// The script that installs the rules. It is one transaction, so it replaces a previous sidecar's rules atomically.
    private var script: String {
        var chains = [
            """
            chain outbound { type nat hook output priority -100; meta skuid \(geteuid()) return; \
            fib daddr type local return; meta nfproto ipv4 meta l4proto tcp redirect to :\(SidecarSettings.redirectedPort); }
            """
        ]
        if let inbound {
            chains += [
                """
                chain inbound { type nat hook prerouting priority -100; \
                fib daddr type local tcp dport \(inbound.from) redirect to :\(inbound.to); }
                """,
                // Connections opened before the rules were installed are not redirected, so reset them.
                """
                chain closed { type filter hook input priority 0; \
                iif != lo tcp dport \(inbound.from) reject with tcp reset; }
                """,
            ]
        }
        return "\(Self.removal) table \(Self.table) { \(chains.joined(separator: "; ")); }"
    }

    /// - Throws: `SidecarError`.
    func install() async throws { try await Self.nft(script) }

    /// - Throws: `SidecarError`.
    func remove() async throws { try await Self.nft(Self.removal) }

    private static func nft(_ script: String) async throws {
        let path = (ProcessInfo.processInfo.environment["PATH"].map { $0 + ":" } ?? "") + "/usr/sbin:/sbin"
        let advice = "--transparent needs nftables and CAP_NET_ADMIN"
        let end: ChildProcess.End
        do {
            end = try await ChildProcess.start(ProcessCommand("nft", [script], environment: ["PATH": path]), log: nil)
                .end()
        } catch {
            throw SidecarError("\(advice): \(ErrorText.describe(error))")
        }
        guard end.exitStatus == 0 else { throw SidecarError("\(advice): nft \(end)") }
    }
}
