import ApusSQL

extension SagaStore {
    /// An SQL condition for sagas that Apus 0.2.0 marked as stuck because the program's steps or types had changed.
    /// Another version of the program may be able to run them, so they are resumed without an operator.
    static var isStuckByVersion: SQLQuery {
        """
        phase = 'stuck' AND stuck_phase IS NOT NULL AND (
            error LIKE 'the saga % no longer has the step %' OR error LIKE 'the step % no longer has a compensation'
            OR error LIKE 'the step % is now of another kind' OR error LIKE 'cannot decode the stored state of the saga %'
            OR error LIKE 'cannot decode the signal %')
        """
    }
}
