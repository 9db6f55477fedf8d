package import ApusDevice
import ApusPrimitives
package import ApusResilience
import Foundation

extension EdgeCredential {
    /// Returns a stolen credential: this one's secret, with the model keys of the thief's own fleet.
    package func stolen(by thief: EdgeCredential) throws -> EdgeCredential {
        let fields = try [self, thief].map {
            try JSONDecoder().decode([String: String].self, from: JSONEncoder().encode($0))
        }
        let mixed = fields[0].merging(fields[1].filter { ["modelKey", "signingKey"].contains($0.key) }) { $1 }
        return try JSONDecoder().decode(EdgeCredential.self, from: JSONEncoder().encode(mixed))
    }
}

extension TimeSource {
    /// Returns the machine's clock, skewed by `offset`.
    package static func off(by offset: Duration) -> TimeSource {
        TimeSource(now: { continuous.now() + offset }, sleepUntil: { try await continuous.sleep(until: $0 - offset) })
    }
}
