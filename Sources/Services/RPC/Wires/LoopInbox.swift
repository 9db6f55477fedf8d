import ApusPrimitives
import NIOCore

/// What other threads hand to a connection on its event loop: many posts, one wake.
struct LoopInbox<Post: Sendable>: Sendable {
    private struct State {
        var posts: [Post] = []
        var isScheduled = false
    }

    private let state = Locked(State())
    private let loop: any EventLoop
    private let deliver: @Sendable () -> Void

    /// - Parameter deliver: called on the loop; takes the posts with `takeAll`.
    init(_ loop: any EventLoop, deliver: @escaping @Sendable () -> Void) {
        self.loop = loop
        self.deliver = deliver
    }

    func post(_ post: Post) {
        let wakes = state.withLock { state in
            state.posts.append(post)
            defer { state.isScheduled = true }
            return !state.isScheduled
        }
        if wakes { loop.execute(deliver) }
    }

    /// All posts since the last time, in order.
    func takeAll() -> [Post] {
        state.withLock { state in
            defer { (state.posts, state.isScheduled) = ([], false) }
            return state.posts
        }
    }
}
