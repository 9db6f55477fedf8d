import ApusJSON
import ApusTraffic
import NIOCore

/// Delays a fraction of the requests, for fault injection. The route's timeout starts after the delay.
struct DelayFilter: RequestFilter {
    private final class Wait: ExchangeObserver {
        var timer: Scheduled<Void>?

        func finished(status: Int, isComplete: Bool) { timer.take()?.cancel() }
    }

    let delay: TimeAmount
    let share: Double

    func inspect(_ request: Request) -> Verdict {
        guard request.worker.draws(share) else { return .pass }
        let wait = Wait()
        request.filterDelay += delay
        wait.timer = request.loop.assumeIsolated().scheduleTask(in: delay) { request.resume(.pass) }
        request.observe(wait)
        return .later
    }
}

struct LocalReplyFilter: RequestFilter {
    let response: LocalReply
    var share = 1.0

    func inspect(_ request: Request) -> Verdict { request.worker.draws(share) ? .reply(response) : .pass }
}

extension Worker {
    /// Returns true with the probability `share`, from 0 to 1.
    func draws(_ share: Double) -> Bool { Double.random(in: 0..<1, using: &random) < share }
}

extension LocalReply {
    init(_ abort: InjectedFault.Abort) {
        let detail = "The traffic policy injected this fault."
        switch abort {
        case .http(let status): self.init(Problem(status: status, detail: detail))
        case .grpc(let code):
            self.init(
                status: 200, reason: "OK",
                headers: [("content-type", "application/grpc"), ("grpc-status", "\(code)"), ("grpc-message", detail)],
                body: [])
        }
    }
}
