import ApusDocuments
import ApusTraffic

extension NativeReader {
    func mirror(_ fields: PolicyFields) throws -> MirrorRule {
        var mirror = MirrorRule(try cluster(fields))
        mirror.share = try fields["mirrorPercent"]?.share() ?? 1
        mirror.includesWrites = try fields["mirrorWrites"]?.bool() ?? false
        mirror.body = try fields["compare"].map(MirrorRule.BodyRule.init) ?? draft.site.bodyRule
        return mirror
    }

    func canary(_ fields: PolicyFields) throws -> CanaryPlan {
        var plan = CanaryPlan(try mirror(fields))
        if let node = fields["steps"] {
            plan.steps = try node.list().map { try $0.int(in: 0...100) }
            guard plan.steps.count > 1, plan.steps.last == 100, zip(plan.steps, plan.steps.dropFirst()).allSatisfy(<)
            else {
                throw node.error("expected two or more ascending percentages that end with 100")
            }
        }
        if let node = fields["interval"] {
            plan.interval = try node.duration()
            guard plan.interval >= .seconds(1) else { throw node.error("must be at least 1s") }
        }
        plan.minimumRequests = try fields["minimumRequests"]?.int(in: 1...SampleWindow.capacity) ?? plan.minimumRequests
        plan.maxExtraErrors = try fields["maxExtraErrorPercent"]?.share() ?? plan.maxExtraErrors
        plan.maxDifferences = try fields["maxDifferencePercent"]?.share() ?? plan.maxDifferences
        plan.maxSlowdown = try fields["maxSlowdown"]?.number(in: 1...1_000) ?? plan.maxSlowdown
        plan.latencySlack = try fields["latencySlack"]?.duration() ?? plan.latencySlack
        plan.revision = try fields["revision"]?.string() ?? ""
        return plan
    }
}

extension MirrorRule.BodyRule {
    init(_ node: PolicyNode) throws {
        if node.isScalar {
            self = try node.choice(["status": .ignored, "bytes": .exact, "json": .json(ignoring: [])])
        } else {
            self = try node.fields { .json(ignoring: Set(try $0.require("jsonExcept").strings())) }
        }
    }
}
