import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth

/// The calling side of one encrypted connection to a door. Its owner closes it.
final class LinkConnection: Sendable {
    private struct State {
        var isOpening = false
        var lastNumber: UInt64 = 0
        var calls = 0
        var answers = 0
        var isRetired = false
    }

    /// A page of a `CRDTStore` can be several times as large as a write may be.
    private static let maxAnswerBytes = 64 << 20
    private static let openingTimeout = Duration.seconds(10)

    private let door: DoorID
    private let address: SiteAddress
    private let key: SiteKey
    private let client: FrameClient
    private let cipher = Signal<LinkCipher>()
    private let state = Locked(State())

    init(to door: DoorID, at address: SiteAddress, key: SiteKey) {
        var settings = FrameSettings()
        settings.maxMessageBytes = Self.maxAnswerBytes
        (self.door, self.address, self.key) = (door, address, key)
        client = FrameClient(host: address.host, port: address.port, settings: settings)
    }

    var takesCalls: Bool { client.takesCalls && !state.withLock { $0.isRetired } }
    var isBusy: Bool { state.withLock { $0.calls > 0 } }
    /// How many answers it has received.
    var answers: Int { state.withLock { $0.answers } }

    /// Begins the handshake, once. It has a task of its own: on a slow link it outlasts the deadline of the call that began it.
    func open() {
        guard state.withLock({ !exchange(&$0.isOpening, with: true) }) else { return }
        Task.detached { [self] in
            do {
                cipher.send(try await Deadline.within(Self.openingTimeout) { [self] in try await shakeHands() })
            } catch {
                let reason = (error as? LinkFailure)?.description ?? "\(address) does not answer"
                retire()
                cipher.fail(LinkFailure(description: reason, wasSent: false))
            }
        }
    }

    /// - Throws: `LinkFailure`, `CancellationError`.
    @discardableResult func opened() async throws -> LinkCipher {
        open()
        return try await cipher.value
    }

    /// - Throws: the `Problem` that the door answered, or 413 or 504; `LinkFailure`; `CancellationError`.
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        var message = ByteWriter()
        message.write(method.signature.name)
        message.write(raw: try LinkMessage.encode(input))
        state.withLock { $0.calls += 1 }
        defer {
            state.withLock { $0.calls -= 1 }
            closeIfDone()
        }
        let answer = try await send(message.bytes, opened())
        return try LinkMessage.decode(LinkMessage.output(of: answer), blaming: 502)
    }

    /// Closes after the calls under way.
    func retire() {
        state.withLock { $0.isRetired = true }
        closeIfDone()
    }

    /// Calls under way fail.
    func close() async {
        state.withLock { $0.isRetired = true }
        await client.close()
    }

    private func closeIfDone() {
        if state.withLock({ $0.isRetired && $0.calls == 0 }) { Task.detached { [client] in await client.close() } }
    }

    private func send(_ message: [UInt8], _ cipher: LinkCipher) async throws -> [UInt8] {
        guard client.takesCalls else { throw LinkFailure(description: "\(address) has closed", wasSent: false) }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        var request = ByteWriter()
        request.write(number)
        request.write(raw: try cipher.seal(message, number: number))
        let sealed: [UInt8]
        do {
            sealed = try await client.call(LinkMessage.call, request.bytes)
        } catch let problem as Problem where problem.status != 504 && problem.status != 413 {
            // Nothing outside the seal is authentic, so not even a claim that the call was never begun.
            throw LinkFailure(description: "\(address) did not answer: \(problem)", wasSent: true)
        }
        guard let answer = cipher.open(sealed[...], number: number) else {
            retire()
            throw LinkFailure(description: "an answer of \(address) was changed on its way", wasSent: true)
        }
        state.withLock { $0.answers += 1 }
        return answer
    }

    private func shakeHands() async throws -> LinkCipher {
        func failure(_ text: String) -> LinkFailure { LinkFailure(description: "\(address) \(text)", wasSent: false) }
        let (handshake, otherKey) = (
            LinkCipher.Handshake(key), failure("has another key than the site file here names")
        )
        let answer: [UInt8]
        do {
            answer = try await client.call(LinkMessage.open, handshake.greeting)
        } catch let problem as Problem {
            throw problem.status == 401
                ? otherKey : failure(problem.status == 501 ? "is not the link of a site" : "does not answer")
        }
        guard let cipher = handshake.finish(Array(answer.prefix(LinkCipher.greetingBytes)), asCaller: true),
            let name = cipher.open(answer.dropFirst(LinkCipher.greetingBytes), number: 0)
        else { throw otherKey }
        let found: DoorID = try LinkMessage.decode(name, blaming: 502)
        guard found.site == door.site else { throw failure("is the site \(found.site), not \(door.site)") }
        return cipher
    }
}
