public import ApusPrimitives
public import NIOCore

/// What other threads hand to a connection: many posts, one wake of its event loop.
@usableFromInline
package final class Mailbox<Post: Sendable>: Sendable {
    @usableFromInline
    struct State: Sendable {
        @usableFromInline var posts: [Post] = []
        @usableFromInline var isScheduled = false
        @usableFromInline var isClosed = false
    }

    @usableFromInline let state = Locked(State())
    @usableFromInline let loop: any EventLoop
    @usableFromInline let deliver: @Sendable () -> Void

    /// - Parameter deliver: called on the loop; takes the posts with `take`.
    package init(loop: any EventLoop, deliver: @escaping @Sendable () -> Void) {
        self.loop = loop
        self.deliver = deliver
    }

    /// False when it is closed: nobody takes the post.
    @inlinable @discardableResult
    package func post(_ post: Post) -> Bool {
        let (isTaken, wakes) = state.withLock { state in
            guard !state.isClosed else { return (false, false) }
            state.posts.append(post)
            defer { state.isScheduled = true }
            return (true, !state.isScheduled)
        }
        if wakes { loop.execute(deliver) }
        return isTaken
    }

    /// Takes no more posts; those that it has are still to be taken.
    package func close() {
        state.withLock { $0.isClosed = true }
    }

    /// All posts since the last time, in order. `spare` is an emptied array whose storage is used again.
    @inlinable
    package func take(_ spare: inout [Post]) {
        state.withLock { state in
            swap(&state.posts, &spare)
            state.isScheduled = false
        }
    }
}
