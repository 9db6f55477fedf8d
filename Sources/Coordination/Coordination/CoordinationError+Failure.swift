import ApusPrimitives
package import ApusResilience

extension CoordinationError: ClassifiedError {
    package var failureClass: FailureClass { retry == .never ? .temporary : .outage }
}
