extension Arcade {
    /// The bugs, by kind. All but two cite a public report of the same mechanism.
    enum Bug: String, CaseIterable, Codable {
        // A compensation is missing or wrong.

        /// The debit has an empty compensation. Some steps of the delivery workflow in Medusa Eats had none:
        /// https://github.com/medusajs/medusa-eats/issues/14
        case undoIsMissing
        /// The compensation voids a key that the action has not used.
        case undoUsesAnotherKey
        /// The compensation trusts a flag in the state, which is saved only if the action returns.
        /// Confidential Containers leaked virtual machines, whose names were saved only when the call to create them returned:
        /// https://github.com/confidential-containers/cloud-api-adaptor/issues/275
        case undoNeedsUnsavedState

        // A timeout is taken for a failure, or a slow outside call opens a race.

        /// A broken connection to the provider counts as a declined card.
        /// Shoppers saw a connection error and got no order, although Stripe had charged them:
        /// https://github.com/stripe/stripe-js/issues/696
        case timeoutMeansDeclined
        /// Each attempt is a new charge. In Twilio's billing incident of 18 July 2013, a recharge that was not recorded was repeated:
        /// https://www.twilio.com/blog/2013/07/billing-incident-post-mortem-breakdown-analysis-and-root-cause.html
        case newKeyForEachAttempt
        /// The balance is checked before the call to a fraud service, and debited after it.
        /// In Open SaaS, two requests spent the same credit while they waited for a provider:
        /// https://github.com/wasp-lang/open-saas/issues/727
        case checkBeforeSlowCall

        // Check, then act, across a pause.

        /// The write under a distributed lock has no fencing token. Jepsen showed that etcd's locks do not keep a slow holder from writing:
        /// https://github.com/etcd-io/etcd/issues/11457
        case lockWithoutFencing
        /// The same with a lease of 30 s in a table.
        /// In Aegra, a worker that had stalled past its lease could overwrite the result of its successor:
        /// https://github.com/aegra/aegra/pull/547
        case leaseInTable
        /// A read fills the cache after a concurrent write has invalidated it.
        /// Logto could serve an old configuration for 30 minutes that way:
        /// https://github.com/logto-io/logto/pull/9428
        case staleCacheFill

        // State is in one instance, or in a static variable.

        /// Only the instance that writes invalidates its cache. The other replicas of PicImpact served stale data after a write:
        /// https://github.com/besscroft/PicImpact/pull/539
        case cacheInEachInstance
        /// A flag in memory keeps purchases apart. The mutex of active_job_tracker did not keep apart the updates of several processes:
        /// https://github.com/seenasabti/active_job_tracker/issues/9
        case mutexInProcess
        /// A static set remembers the handled requests. OpenClaw forgot its set at a restart, and replied to messages twice:
        /// https://github.com/openclaw/openclaw/issues/14431
        case deduplicationInStatic

        // It takes two or three faults of the same kind.

        /// The client's three attempts all lose their responses, and the card then counts as declined.
        /// The CSI provisioner of Kubernetes gave up after ten timeouts, and could leak the volume that it had created:
        /// https://github.com/kubernetes-csi/external-provisioner/issues/131
        case givesUpAfterThreeAttempts
        /// The third attempt goes to a backup account at the provider, which does not know the first two.
        case failsOverAfterTwoAttempts
        /// The credit is tried twice, and then the error is swallowed.
        /// EloqData's storage client reported a write as durable when its two retries had failed:
        /// https://github.com/eloqdata/tx_service/issues/497
        case swallowsSecondFailure

        // The calendar.

        /// The idempotency key contains the day, and so changes for a retry after midnight.
        /// The key of Adyen's commercetools integration depended on a timestamp, so a retry could authorize a payment again:
        /// https://github.com/Adyen/adyen-commercetools/issues/1305
        case dayInIdempotencyKey
        /// The expiry is this day with the next year. Certificates made that way took Azure down on 29 February 2012:
        /// https://postmortems.app/postmortem/5a99836e-bbde-4dfc-9621-054eac5c5c50
        case nextYearByAddingOne
        /// A date has the year of its ISO week. That logged Twitter's users out on 29 December 2014:
        /// https://www.bram.us/2014/12/29/when-twitter-thought-it-was-2015-already-and-logged-everybody-out/
        case weekBasedYear
        /// The expiry is this day of the next month, which may be shorter. `addMonth` of shamsi_date made dates that do not exist:
        /// https://github.com/FatulM/shamsi_date/issues/3
        case sameDayNextMonth

        // A partition key is wrong.

        /// The handler of the sender also writes the row of the recipient.
        /// Vitess accepted rows on a shard that did not own their keys, and queries then missed them:
        /// https://github.com/vitessio/vitess/issues/8860
        case recipientInSendersPartition
        /// The event that credits the recipient has the sender as its key.
        /// Backbeat keyed its Kafka notifications by their destination instead of their object:
        /// https://github.com/scality/backbeat/pull/2197
        case eventKeyedBySender
        /// An inquiry goes to the partition of the player who asks.
        /// Oxia routed a retried read by the wrong key, and reported an existing record as missing:
        /// https://github.com/oxia-db/oxia/pull/1273
        case inquiryKeyedByCaller

        var section: Section {
            switch self {
            case .undoIsMissing, .undoUsesAnotherKey, .undoNeedsUnsavedState: .prizes
            case .checkBeforeSlowCall, .lockWithoutFencing, .leaseInTable, .staleCacheFill, .cacheInEachInstance,
                .mutexInProcess, .deduplicationInStatic:
                .counter
            case .timeoutMeansDeclined, .newKeyForEachAttempt, .givesUpAfterThreeAttempts, .failsOverAfterTwoAttempts,
                .swallowsSecondFailure, .dayInIdempotencyKey, .nextYearByAddingOne, .weekBasedYear, .sameDayNextMonth:
                .topUps
            case .recipientInSendersPartition, .eventKeyedBySender, .inquiryKeyedByCaller: .gifts
            }
        }

        /// Parts of the lines of its timeline that show the cause, in their order. Some bugs have none.
        var evidence: [String] {
            switch self {
            case .undoIsMissing:
                [
                    "VALUES ('ada', '1', -300)",
                    "the step 'shipping' of the saga 'redeem': the saga is cancelled before it",
                    "prizes undoes Prizes.Debit", "the check begins",
                ]
            case .undoUsesAnotherKey:
                ["charges/shipping-1", "the saga is cancelled", "calls DELETE", "charges/refund-1"]
            case .undoNeedsUnsavedState:
                ["the saga is cancelled meanwhile", "the fake has handled POST", "runs the compensation of 'shipping'"]
            case .timeoutMeansDeclined:
                ["calls POST cards.example/charges/*: the response is lost (", "the fake has handled POST"]
            case .newKeyForEachAttempt:
                ["the response is lost", "the fake has handled POST", "calls POST", "the fake has handled POST"]
            case .checkBeforeSlowCall:
                [
                    #""points":400"#, "the response takes 2 s", #""points":700"#, "WHERE account = 'ada' → (0)",
                    "calls Fraud.Check", "VALUES ('ada', '2', -700)", "VALUES ('ada', '1', -400)",
                ]
            case .lockWithoutFencing:
                [
                    "counter tries to take the lock 'ada'",
                    "it is paused just before, and replaced (Arcade+Ledger.swift:",
                    "counter-2 commits INSERT entries", "counter continues", ", from Arcade+Counter.swift:",
                ]
            case .leaseInTable:
                [
                    "counter commits UPDATE leases", "it is paused just before",
                    "counter-2 changes no row by UPDATE leases",
                    "counter-2 commits UPDATE leases", "counter commits INSERT entries",
                ]
            case .staleCacheFill:
                ["reads entries: the response takes 2 s", "commits INSERT entries", "the check calls Ledger.Inquire"]
            case .cacheInEachInstance:
                ["the run begins with two instances", "reads entries", "commits INSERT entries", "the check calls"]
            case .deduplicationInStatic:
                ["INSERT entries: it crashes just after", "counter restarts", "VALUES ('ada', '1', -400)"]
            case .givesUpAfterThreeAttempts:
                ["the response is lost", "Idempotency-Key", "the response is lost", "the response is lost"]
            case .dayInIdempotencyKey:
                ["31 December 2029", "charges/21914-1", "midnight passes", "charges/21915-1"]
            case .nextYearByAddingOne: ["the run begins 5 s before the end of 29 February 2028"]
            case .recipientInSendersPartition:
                ["the run begins with 2 partitions", "key ada", "VALUES ('bob', '1', 200)"]
            default: []
            }
        }
    }
}
