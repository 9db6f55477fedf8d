import ApusBcrypt
import ApusEtcdAPI
import ApusPrimitives
import ApusRuntime
import NIOCore

/// Hashes and checks passwords off the event loops, because bcrypt deliberately takes tens of milliseconds per call.
final class PasswordWorker: Sendable {
    /// The maximum number of queued requests. More are rejected, so that password guessing cannot exhaust memory.
    static let maximumWaiting = 256

    private let cost: Int
    private let queue: BlockingQueue = BlockingQueue(
        "apus.bcrypt", count: System.coreCount, maxWaiting: max(1, maximumWaiting / System.coreCount))
    /// A dummy hash, so that checking an unknown user takes as long as checking a real one.
    private let unknownUserHash: Bytes

    init(cost: Int) {
        self.cost = Bcrypt.costs.contains(cost) ? cost : Bcrypt.defaultCost
        let digits = self.cost < 10 ? "0\(self.cost)" : "\(self.cost)"
        unknownUserHash = Bytes("$2a$\(digits)$" + String(repeating: ".", count: 53))
    }

    /// - Throws: `.tooManyRequests`, `.stopped`.
    func hash(_ password: String) async throws(EtcdError) -> Bytes {
        let cost = cost
        return try await run {
            var random = SystemRandomNumberGenerator()
            return Bcrypt.hash(password, cost: cost, using: &random)
        }
    }

    /// Returns whether the password matches `hash`. For an unknown user, pass nil: the result is then always false.
    /// - Throws: `.tooManyRequests`, `.stopped`.
    func verify(_ password: String, against hash: Bytes?) async throws(EtcdError) -> Bool {
        let dummyHash = unknownUserHash
        return try await run { Bcrypt.verify(password, against: hash ?? dummyHash) && hash != nil }
    }

    private func run<Value: Sendable>(_ work: @escaping @Sendable () -> Value) async throws(EtcdError) -> Value {
        do {
            return try await queue.run(work)
        } catch is BlockingQueue.Overloaded {
            throw .tooManyRequests
        } catch {
            throw .stopped
        }
    }
}
