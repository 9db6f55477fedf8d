/// The steps in which a new version takes over a route, and the limits that stop it.
package struct CanaryPlan: Hashable, Sendable {
    /// The new version, and how it is compared during a step of 0 %.
    package var mirror: MirrorRule
    /// Ascending percentages of the requests, ending with 100. At 0 the canary gets mirrored requests only.
    package var steps = [0, 5, 25, 50, 100]
    /// The shortest duration of a step.
    package var interval = Duration.seconds(60)
    /// The responses that each version needs before a step is evaluated; at most `SampleWindow.capacity`.
    package var minimumRequests = 100
    /// The maximum by which the canary's failure rate may exceed the stable version's, from 0 to 1.
    package var maxExtraErrors = 0.01
    /// The canary's latency quantiles may be this multiple of the stable version's, plus `latencySlack`.
    package var maxSlowdown = 1.5
    package var latencySlack = Duration.milliseconds(10)
    /// The share of mirrored responses that may differ, from 0 to 1.
    package var maxDifferences = 0.01
    /// Any text. Changing it restarts the canary from the first step.
    package var revision = ""

    package init(_ mirror: MirrorRule) { self.mirror = mirror }
}
