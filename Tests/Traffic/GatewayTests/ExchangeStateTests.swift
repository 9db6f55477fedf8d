import ApusPrimitives
import ApusTraffic
import NIOCore
import Testing

@testable import ApusGateway

@Suite struct ExchangeStateTests {
    @Test func `a refused connection is always retried on another instance`() {
        var state = ExchangeState(isRepeatable: false, maxAttempts: 2)
        state.attemptStarted()
        #expect(state.lost(.notConnected) == .retry)
        state.attemptStarted()
        #expect(state.lost(.notConnected) == .fail(.unavailable))
        #expect(state.lost(.notConnected) == .ignore)
    }

    @Test func `a request that may have been executed is retried only when that is safe`() {
        for (repeatable, replay, expected) in [
            (true, true, ExchangeState.Verdict.retry), (true, false, .fail(.connectionLost)),
            (false, true, .fail(.connectionLost)),
        ] {
            var state = ExchangeState(isRepeatable: repeatable, maxAttempts: 3)
            state.attemptStarted()
            state.connected(kept: false)
            if !replay { state.replayLost() }
            #expect(state.lost(.closedBeforeResponse) == expected)
        }
    }

    @Test func `an instance that has gone with a reused connection costs one attempt`() {
        var state = ExchangeState(isRepeatable: true, maxAttempts: 2)
        state.attemptStarted()
        state.connected(kept: true)
        #expect(state.lost(.closedBeforeResponse) == .retryFresh)
        state.attemptStarted()
        #expect(state.lost(.notConnected) == .retry)
        state.attemptStarted()
        state.connected(kept: false)
        #expect(state.refused() == .fail(.connectionLost))
    }

    @Test func `a stale connection costs no attempt unless maxAttempts is configured`() {
        var state = ExchangeState(isRepeatable: true, maxAttempts: 1)
        state.resendsForFree = true
        state.attemptStarted()
        state.connected(kept: true)
        #expect(state.lost(.closedBeforeResponse) == .retryFresh)
        #expect(state.mustConnectAnew)
        state.attemptStarted()
        state.connected(kept: false)
        #expect(state.lost(.closedBeforeResponse) == .fail(.connectionLost))
    }

    @Test func `a request that an instance may have received is not reported as unsent`() {
        for (loss, expected) in [
            (ExchangeState.Loss.notConnected, ExchangeState.Failure.unavailable),
            (.closedBeforeResponse, .connectionLost),
        ] {
            var state = ExchangeState(isRepeatable: true, maxAttempts: 3)
            state.attemptStarted()
            if loss != .notConnected { state.connected(kept: false) }
            #expect(state.lost(loss) == .retry)
            state.attemptStarted()
            #expect(state.lost(.notConnected) == .retry)
            #expect(state.noInstanceAvailable() == .fail(expected))
        }
    }

    @Test func `a denied retry reports whether the request may have been executed`() {
        for (loss, expected) in [
            (ExchangeState.Loss.notConnected, ExchangeState.Failure.retryDenied),
            (.closedBeforeResponse, .retryDeniedAfterLoss),
        ] {
            var state = ExchangeState(isRepeatable: true, maxAttempts: 3)
            state.attemptStarted()
            if loss != .notConnected { state.connected(kept: false) }
            #expect(state.lost(loss) == .retry)
            #expect(state.retryDenied() == .fail(expected))
            #expect(state.retryDenied() == .ignore)
        }
    }

    @Test func `a 503 is retried if there is another instance`() {
        for (status, others, repeatable, expected) in [
            (503, true, true, ExchangeState.Verdict.retry), (503, false, true, .ignore), (503, true, false, .ignore),
            (502, true, true, .ignore), (500, true, true, .ignore), (200, true, true, .ignore),
        ] {
            var state = ExchangeState(isRepeatable: repeatable, maxAttempts: 3)
            state.attemptStarted()
            state.connected(kept: false)
            #expect(state.responded(wantsRetry: others && RetryPlan().statuses.contains(status)) == expected)
            #expect(state.phase == (expected == .retry ? .connecting : .responding))
        }
    }

    @Test func aLateBodyIsTheClientsFault() {
        var state = ExchangeState(isRepeatable: false, maxAttempts: 1)
        #expect(state.deadlinePassed(waitsForClient: true) == .fail(.bodyTimedOut))
        state = ExchangeState(isRepeatable: false, maxAttempts: 1)
        #expect(state.deadlinePassed(waitsForClient: false) == .fail(.timedOut))
        state = ExchangeState(isRepeatable: false, maxAttempts: 1)
        state.requestCompleted()
        #expect(state.deadlinePassed(waitsForClient: true) == .fail(.timedOut))
    }

    /// For any order of events, including late and duplicated ones: an exchange ends at most once, is never retried
    /// after its response began, has bounded attempts, and never resends an unsafe request that may have been read.
    @Test func `the invariants hold for any order of events`() {
        var random = SeededRandom(seed: 3)
        for _ in 0..<20_000 {
            let repeatable = Bool.random(using: &random)
            let maxAttempts = Int.random(in: 1...4, using: &random)
            var state = ExchangeState(isRepeatable: repeatable, maxAttempts: maxAttempts)
            var ends = 0
            var sent = 0
            var responding = false
            func judge(_ verdict: ExchangeState.Verdict) {
                switch verdict {
                case .ignore: break
                case .retry, .retryFresh:
                    #expect(!responding)
                    #expect(sent == 0 || repeatable)
                case .fail:
                    #expect(!responding)
                    ends += 1
                case .truncate:
                    #expect(responding)
                    ends += 1
                }
            }
            for _ in 0..<30 {
                let wasFinished = state.phase == .finished
                switch Int.random(in: 0..<9, using: &random) {
                case 0, 1: if state.phase == .connecting, state.attempts < maxAttempts { state.attemptStarted() }
                case 2:
                    if state.phase == .connecting { sent += 1 }
                    state.connected(kept: !state.mustConnectAnew && Bool.random(using: &random))
                case 3: judge(state.lost(ExchangeState.Loss.allCases.randomElement(using: &random)!))
                case 4:
                    judge(state.responded(wantsRetry: Int.random(in: 0..<6, using: &random) == 0))
                    responding = responding || state.phase == .responding
                case 5: judge(state.deadlinePassed(waitsForClient: Bool.random(using: &random)))
                case 6: judge(state.stalled())
                case 7: Bool.random(using: &random) ? state.requestCompleted() : state.replayLost()
                default: if Int.random(in: 0..<8, using: &random) == 0 { judge(state.noInstanceAvailable()) }
                }
                #expect(!wasFinished || state.phase == .finished)
                #expect(ends <= 1)
                #expect(state.attempts <= maxAttempts && state.attempts >= -1)
            }
        }
    }
}

@Suite struct ClientStateTests {
    private let limits: ClientState.Limits = {
        var settings = GatewaySettings()
        settings.headerTimeout = .seconds(1)
        settings.idleTimeout = .seconds(10)
        settings.lingerTimeout = .seconds(2)
        return ClientState.Limits(settings)
    }()

    private func at(_ seconds: Int64) -> NIODeadline { .uptimeNanoseconds(0) + .seconds(seconds) }

    @Test func `header bytes do not extend the header timeout`() {
        var state = ClientState(limits: limits, at: at(0))
        state.bytesArrived(at: at(0))
        state.bytesArrived(at: at(1))
        #expect(state.timerFired(at: at(1)) == .rejectHead)
        state.responded(at: at(1), restIsShort: true)
        #expect(state.phase == .lingering)
        #expect(state.timerFired(at: at(3)) == .close)
    }

    @Test func aSilentConnectionIsClosed() {
        var state = ClientState(limits: limits, at: at(0))
        #expect(state.timerFired(at: at(0)) == .none)
        #expect(state.timerFired(at: at(1)) == .close)
    }

    @Test func aKeptConnectionWaitsForItsNextRequest() {
        var state = ClientState(limits: limits, at: at(0))
        state.bytesArrived(at: at(0))
        state.headRead(hasBody: false, keepAlive: true, responseDue: at(50))
        #expect(state.deadline == at(50))
        state.responded(at: at(5), restIsShort: true)
        #expect(state.phase == .idle)
        #expect(state.deadline == at(15))
    }

    @Test func `an early response closes the connection unless the rest of the body is short`() {
        for (short, phase) in [(true, ClientState.Phase.discarding), (false, .lingering)] {
            var state = ClientState(limits: limits, at: at(0))
            state.bytesArrived(at: at(0))
            state.headRead(hasBody: true, keepAlive: true, responseDue: at(50))
            state.responded(at: at(1), restIsShort: short)
            #expect(state.phase == phase)
        }
    }

    @Test(arguments: [true, false])
    func `a client that goes on sending after its response has 30 seconds`(restIsShort: Bool) {
        var state = ClientState(limits: limits, at: at(0))
        state.bytesArrived(at: at(0))
        state.headRead(hasBody: true, keepAlive: true, responseDue: at(50))
        state.responded(at: at(1), restIsShort: restIsShort)
        for second: Int64 in 1...30 {
            #expect(state.timerFired(at: at(second)) == .none)
            state.clientStillSends(at: at(second))
            #expect(state.deadline == at(min(second + 5, 31)))
        }
        #expect(state.timerFired(at: at(31)) == .close)
    }

    @Test func `draining lets the current request finish`() {
        var idle = ClientState(limits: limits, at: at(0))
        #expect(idle.drain() == true)
        var busy = ClientState(limits: limits, at: at(0))
        busy.bytesArrived(at: at(0))
        busy.headRead(hasBody: false, keepAlive: true, responseDue: at(50))
        #expect(busy.drain() == false)
        #expect(busy.closesAfter)
        busy.responded(at: at(1), restIsShort: true)
        #expect(busy.phase == .lingering)
    }

    /// For any order of events: a closed connection stays closed, and every waiting state has a deadline.
    @Test func `the invariants hold for any order of events`() {
        var random = SeededRandom(seed: 5)
        for _ in 0..<20_000 {
            var state = ClientState(limits: limits, at: at(0))
            var now: Int64 = 0
            for _ in 0..<20 {
                let wasClosed = state.phase == .closed
                let wasLingering = state.phase == .lingering
                now += Int64.random(in: 0...2, using: &random)
                var timedOut = ClientState.Timeout.none
                switch Int.random(in: 0..<9, using: &random) {
                case 0, 1: state.bytesArrived(at: at(now))
                case 2:
                    state.headRead(
                        hasBody: Bool.random(using: &random), keepAlive: Bool.random(using: &random),
                        responseDue: at(now + 5))
                case 3: state.bodyRead(at: at(now))
                case 4: state.responded(at: at(now), restIsShort: Bool.random(using: &random))
                case 5: timedOut = state.timerFired(at: at(now))
                case 6: if Int.random(in: 0..<5, using: &random) == 0 { _ = state.drain() }
                case 7: state.setResponseDue(at(now + 3))
                default: if Int.random(in: 0..<9, using: &random) == 0 { state.closed() }
                }
                if wasClosed { #expect(state.phase == .closed) }
                if wasLingering { #expect(state.phase == .lingering || state.phase == .closed) }
                if timedOut == .none, state.phase != .closed, state.phase != .waiting, state.phase != .body,
                    state.phase != .head
                {
                    #expect(state.deadline != nil)
                }
            }
        }
    }
}
