package import ApusDevice
import ApusPrimitives
package import ApusResilience
import Foundation

extension EdgeCredential {
    /// What a thief of this credential makes of it: its secret, with the keys for models of his own fleet.
    package func stolen(by thief: EdgeCredential) throws -> EdgeCredential {
        let fields = try [self, thief].map {
            try JSONDecoder().decode([String: String].self, from: JSONEncoder().encode($0))
        }
        let mixed = fields[0].merging(fields[1].filter { ["modelKey", "signingKey"].contains($0.key) }) { $1 }
        return try JSONDecoder().decode(EdgeCredential.self, from: JSONEncoder().encode(mixed))
    }
}

extension TimeSource {
    /// The machine's clock, set wrongly.
    package static func off(by offset: Duration) -> TimeSource {
        TimeSource(now: { continuous.now() + offset }, sleepUntil: { try await continuous.sleep(until: $0 - offset) })
    }
}
