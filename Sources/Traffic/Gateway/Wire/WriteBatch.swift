import NIOCore

protocol BatchWriter: AnyObject {
    func writeBatch()
}

/// The connections that write when the event loop has read from all that were ready. One task serves them all, and a
/// peer is woken once for many messages.
final class WriteBatch {
    private let loop: any EventLoop
    private var writers: [any BatchWriter] = []

    init(on loop: any EventLoop) {
        self.loop = loop
    }

    /// A writer adds itself at most once before it is called.
    func add(_ writer: any BatchWriter) {
        if writers.isEmpty { loop.assumeIsolated().execute { self.write() } }
        writers.append(writer)
    }

    private func write() {
        var due = exchange(&writers, with: [])
        for writer in due { writer.writeBatch() }
        due.removeAll(keepingCapacity: true)
        if writers.isEmpty { writers = due }
    }
}
