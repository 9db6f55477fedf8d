package import ApusResilience

extension SagaAbort: ClassifiedError {
    package var failureClass: FailureClass { .permanent }
}

extension WorkflowAbort: ClassifiedError {
    package var failureClass: FailureClass { .permanent }
}
