import ApusTesting
import Testing

struct WrongPeerTests {
    private struct Seats: Component {
        static let hold = StepMethod<String>("Seats.Hold")

        static func build(_ app: ComponentContext) {
            app.serve(hold) { _, _ in
            } undo: { _, _ in
            }
        }
    }

    private struct Payments: Component {
        static func build(_ app: ComponentContext) {}
    }

    private struct Bookings: Component {
        static func build(_ app: ComponentContext) {
            _ = app.saga("book", of: String.self, steps: [.call(app.peer(Payments.self), Seats.hold) { $0 }])
        }
    }

    private struct CallerFirst: App {
        static let components: [any Component.Type] = [Bookings.self, Payments.self, Seats.self]
    }

    private struct CallerLast: App {
        static let components: [any Component.Type] = [Seats.self, Payments.self, Bookings.self]
    }

    private let message = "a saga of bookings calls the step 'Seats.Hold' at payments, which does not serve it"

    @Test func `a step at the wrong peer fails the start, in any order of the components`() async {
        await expectAppError(message) { try await CallerFirst.test { _ in } }
        await expectAppError(message) { try await CallerLast.test { _ in } }
    }

    @Test func `a step at the wrong peer fails the description`() async {
        await expectAppError(message) { _ = try await CallerFirst.describe() }
    }
}
