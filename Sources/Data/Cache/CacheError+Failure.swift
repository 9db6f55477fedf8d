import ApusPrimitives
package import ApusResilience

extension CacheError: ClassifiedError {
    package var failureClass: FailureClass { retry == .never ? .temporary : .outage }
}
