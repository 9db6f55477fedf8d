import ApusPrimitives
package import ApusResilience
import ApusSQL

extension PoisonMessage: ClassifiedError {
    package var failureClass: FailureClass { .permanent }

    /// Returns whether a handler's error makes its message a dead letter without further attempts.
    package static func isMeant(by error: any Error) -> Bool {
        switch FailureClass(of: error) {
        case .permanent: true
        // Dead letters lose their order, so a wrong statement or a missing table leaves time for a rollback or a repair.
        case .programError: !(error is SQLError)
        case .outage, .temporary: false
        }
    }
}

extension HandlerOutage: ClassifiedError {
    package var failureClass: FailureClass { .outage }
}

extension MessagingError: ClassifiedError {
    package var failureClass: FailureClass { retry == .never ? .temporary : .outage }
}
