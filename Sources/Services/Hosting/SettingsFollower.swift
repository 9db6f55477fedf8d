import ApusChannels
import ApusCoordination
import ApusPrimitives
import ApusResilience
import Logging
import ServiceLifecycle

/// Applies the config center's `apus.…` settings to a running host.
struct SettingsFollower: Service {
    private typealias Texts = [HostKey: String]

    let host: ServiceHost

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var (seen, valid) = (Texts(), Texts())
            // The first fetch may take a while. Start with the settings already known, such as those saved on disk.
            follow(&seen, &valid)
            try? await host.config.waitForFirstAttempt()
            for await _ in host.config.changes() {
                follow(&seen, &valid)
                host.live.fetched.send()
            }
        }
    }

    /// Applies the changed settings to the host. A setting whose new value is invalid keeps its last valid value.
    private func follow(_ seen: inout Texts, _ valid: inout Texts) {
        let (stored, before) = (host.config.texts, valid)
        for key in HostKey.allCases where stored[key.key] != seen[key] {
            seen[key] = stored[key.key]
            do {
                if let text = seen[key] { try key.check(text) }
                valid[key] = seen[key]
            } catch {
                host.logger.warning("invalid setting", metadata: ["setting": "\(key.key) \(error.reason)"])
            }
        }
        guard valid != before else { return }
        // Update the policy only if its settings have changed, so as not to undo a `policy.update` by user code.
        if policy(valid) != policy(before) { host.policy.update(policy(valid)) }
        let settings = settings(valid)
        host.live.update(settings, logLevel: valid[.logLevel] == nil ? nil : settings.logLevel)
        for admission in host.admissions.withLock({ Array($0.values) }) {
            admission.update(settings, at: TimeSource.continuous.now())
        }
        host.connections.broadcast(RequestGate.Limits(settings))
        let changed = HostKey.allCases.filter { valid[$0] != before[$0] }.map(\.key)
        host.logger.info("settings changed", metadata: ["keys": "\(changed.joined(separator: ", "))"])
    }

    private func policy(_ texts: Texts) -> ResiliencePolicy.Configuration {
        let admission = settings(texts).admission
        return texts[.policy].flatMap { try? HostKey.policy($0, over: admission) } ?? admission
    }

    private func settings(_ texts: Texts) -> HostSettings {
        func number(_ key: HostKey) -> Int? { texts[key].flatMap { try? key.number($0) } }
        func seconds(_ key: HostKey) -> Duration? { texts[key].flatMap { try? HostKey.seconds($0) } }
        var new = host.settings
        new.maxBodyBytes = number(.maxBodyBytes) ?? new.maxBodyBytes
        new.maxHeaderBytes = number(.maxHeaderBytes) ?? new.maxHeaderBytes
        new.maxTargetBytes = number(.maxTargetBytes) ?? new.maxTargetBytes
        new.maxConcurrentRequests = number(.maxConcurrentRequests) ?? new.maxConcurrentRequests
        new.minConcurrentRequests = number(.minConcurrentRequests) ?? new.minConcurrentRequests
        new.requestTimeout = seconds(.requestTimeoutSeconds) ?? new.requestTimeout
        new.readTimeout = seconds(.readTimeoutSeconds) ?? new.readTimeout
        new.idleTimeout = seconds(.idleTimeoutSeconds) ?? new.idleTimeout
        new.logLevel = texts[.logLevel].flatMap { try? HostKey.level($0) } ?? new.logLevel
        if let rate = number(.maxRequestsPerSecond) {
            new.rateLimit = .init(permits: rate, per: .seconds(1), burst: number(.maxRequestBurst))
        } else if let burst = number(.maxRequestBurst), let limit = new.rateLimit {
            new.rateLimit = .init(permits: limit.permits, per: limit.per, burst: burst)
        }
        return new.clamped
    }
}
