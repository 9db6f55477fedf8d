import ApusChannels
import ApusEtcdAPI
import ApusPrimitives
import Logging
import ServiceLifecycle

/// Publishes this member's name and client URLs to the cluster, and retries until that succeeds.
struct Announcement: Service {
    let member: LocalMember
    let joined: Signal<Void>

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                do throws(EtcdError) {
                    _ = try await member.propose(
                        .member(
                            .publish(
                                member.id, name: member.settings.name, clientURLs: member.settings.advertiseClientURLs))
                    )
                    member.hasJoined.withLock { $0 = true }
                    joined.send()
                    break
                } catch {
                    member.logger.warning(
                        "cannot publish this member's name and client URLs yet", metadata: ["error": "\(error)"])
                    try? await Task.sleep(for: .milliseconds(500))
                }
            }
        }
        try? await gracefulShutdown()
    }
}
