import ApusText

extension AppContract {
    /// Returns the differences from an earlier contract. It is empty only if the two are equal.
    package func changes(since old: AppContract) -> [ContractChange] {
        guard self != old else { return [] }
        var comparison = ContractComparison(old: old, new: self)
        comparison.compareApplications()
        var seen: Set<ContractChange> = []
        let changes: [ContractChange] = comparison.changes.filter { seen.insert($0).inserted }
        return changes.isEmpty ? [.compatible("Details have changed that are neither stored nor sent.")] : changes
    }
}

/// Classifies the changes between two versions that run side by side, of which the newer may be rolled back.
struct ContractComparison {
    private typealias Entry = AppContract.ComponentEntry

    let old: AppContract
    let new: AppContract
    var changes: [ContractChange] = []

    mutating func allow(_ message: String) { changes.append(.compatible(message)) }
    mutating func reject(_ message: String) { changes.append(.incompatible(message)) }

    fileprivate mutating func compareApplications() {
        if old.application != new.application {
            reject(
                "The existing data belongs to the application `\(old.application)`, not to `\(new.application)`. "
                    + "Set `App.name` to the old name.")
        }
        if old.hasMillisecondDates != new.hasMillisecondDates {
            reject("The precision of dates changed. Check that existing clients read both forms.")
        }
        compareTokenPlaces()
        compareErrorBodies()
        for before in old.components {
            guard let after = new.components[named: before.name] else {
                reject(
                    "The component `\(before.name)` was removed, but its data, unfinished work and callers need it. "
                        + "Keep it until they are gone. If you renamed its type, set `name` to the old name.")
                continue
            }
            compareMethods(before, after)
            compareRoutes(before, after)
            compareEvents(before, after)
            compareSagas(before, after)
            compareWorkflows(before, after)
            compareJobs(before, after)
            compareSettings(before, after)
            comparePartitionKeys(before, after)
            compareMigrations(before, after)
        }
        let isPartitioned: Bool = old.components.contains { $0.partitionKey != nil }
        for added in new.components.missing(from: old.components) {
            if isPartitioned, added.partitionKey != nil {
                reject(
                    "The new component `\(added.name)` is partitioned, and cannot start on data that has several "
                        + "partitions. Run `reshard --to 1` first.")
            } else {
                allow("The component `\(added.name)` is new.")
            }
        }
    }

    private mutating func compareMethods(_ before: Entry, _ after: Entry) {
        for method in before.methods {
            if let current = after.methods[named: method.name] {
                compareDeclarations(method, current)
                compareIdempotencyKeys(method, current)
                compareStatusesAndHeaders(method, current)
                let isPublic: Bool = method.isPublic && current.isPublic
                compareTypes(method.request, current.request, in: .request(of: method.name, isPublic: isPublic))
                compareTypes(method.response, current.response, in: .response(of: method.name, isPublic: isPublic))
            } else {
                let callers: String =
                    method.isPublic
                    ? "Existing clients" : method.effect == "step" ? "Unfinished sagas" : "Older replicas"
                reject(
                    "\(callers) call the method `\(method.name)` of `\(before.name)`. Keep it until nothing calls it.")
            }
        }
        if before.limits != after.limits { allow("The limits of `\(before.name)` changed.") }
        for rule in before.limits ?? [] where rule.ignoresUnknownMembers == true {
            if after.limits?[named: rule.name]?.ignoresUnknownMembers == true { continue }
            reject("Existing clients may send unknown members to `\(rule.name)`. Keep `ignoresUnknownMembers`.")
        }
        for rule in before.limits ?? [] where rule.ignoresEmptyParameters == true {
            if after.limits?[named: rule.name]?.ignoresEmptyParameters == true { continue }
            reject("Existing clients may send empty parameters to `\(rule.name)`. Keep `ignoresEmptyParameters`.")
        }
        for added in after.methods.missing(from: before.methods) { allow("The method `\(added.name)` is new.") }
    }

    private mutating func compareDeclarations(_ before: AppContract.Method, _ after: AppContract.Method) {
        let method: String = "`\(before.name)`"
        let advice: String = "Keep it, and add a method with another name."
        compareAudiences(of: method, before.audience, after.audience)
        if let route = before.route, let current = after.route, route != current {
            reject("Existing clients call \(method) at `\(route)`, not at `\(current)`. \(advice)")
        }
        if before.streaming != after.streaming {
            reject("The streams of \(method) changed, which its existing callers do not expect. \(advice)")
        }
        if before.effect != after.effect {
            let change: String = "The effect of \(method) changed from `\(before.effect)` to `\(after.effect)`."
            let isStronger: Bool = after.effect == "safe" || after.effect == "idempotent" && before.effect == "other"
            if isStronger && before.effect != "step" {
                allow("\(change) New callers rely on that at older replicas too.")
            } else {
                reject("\(change) Existing callers rely on the old one when they send or repeat a call. \(advice)")
            }
        }
    }

    private mutating func compareRoutes(_ before: Entry, _ after: Entry) {
        func pattern(_ route: String) -> String { route.replacing(/\{[^}]*\}/, with: "*") }
        let served: Set<String> = Set(
            new.components.flatMap { $0.routes + $0.methods.compactMap(\.route) }.map(pattern))
        for route in before.routes where after.routes.contains(route) {
            compareAudiences(
                of: "`\(route)`", before.routeAudiences?[route] ?? "anyone", after.routeAudiences?[route] ?? "anyone")
        }
        for route in before.routes where !served.contains(pattern(route)) {
            reject("Existing clients call the route `\(route)`. Keep it until nothing calls it.")
        }
        for stream in before.streams ?? [] {
            guard let current = after.streams?[named: stream.name] else { continue }
            compareTypes(stream.input, current.input, in: .request(of: stream.name, isPublic: true))
            compareTypes(stream.output, current.output, in: .response(of: stream.name, isPublic: true))
        }
        for route in after.routes where !before.routes.contains(route) { allow("The route `\(route)` is new.") }
    }

    private mutating func compareEvents(_ before: Entry, _ after: Entry) {
        let subscriber: String = "`\(before.name)`"
        var continued: Set<String> = []
        for event in before.events {
            let renamed: AppContract.Subscription? = after.events.first { $0.formerNames?.contains(event.name) == true }
            guard let current = after.events[named: event.name] ?? renamed else {
                reject(
                    "Undelivered `\(event.name)` events need their subscriber \(subscriber). Keep it until they are "
                        + "no longer published and have been handled. If you renamed the event, list the old name in "
                        + "`formerNames`.")
                continue
            }
            continued.insert(current.name)
            if current.name != event.name { allow("The event `\(event.name)` is now named `\(current.name)`.") }
            let names: [String] = [current.name] + (current.formerNames ?? [])
            for name in event.formerNames ?? [] where !names.contains(name) {
                reject(
                    "Undelivered `\(name)` events need that name among the `formerNames` of `\(current.name)`. "
                        + "Keep it until they have been handled.")
            }
            if current.topic != event.topic, names.contains(event.topic) {
                reject(
                    "Older subscribers expect `\(current.name)` events under the name `\(event.topic)`, not "
                        + "`\(current.topic)`. Keep the oldest name first in `formerNames`.")
            }
            compareTypes(event.type, current.type, in: .event(current.name))
        }
        for event in after.events where !continued.contains(event.name) {
            allow("\(subscriber) now subscribes to the event `\(event.name)`.")
        }
    }

    private mutating func compareSagas(_ before: Entry, _ after: Entry) {
        for saga in before.sagas {
            guard let current = after.sagas[named: saga.name] else {
                reject(
                    "Unfinished `\(saga.name)` sagas need their declaration in `\(before.name)`. "
                        + "Keep it until they have ended.")
                continue
            }
            compareSteps(saga, current)
            compareTypes(saga.state, current.state, in: .saga(saga.name, part: "the state"))
        }
        for added in after.sagas.missing(from: before.sagas) { allow("The saga `\(added.name)` is new.") }
    }

    private mutating func compareSteps(_ before: AppContract.SagaEntry, _ after: AppContract.SagaEntry) {
        let sagas: String = "Unfinished `\(before.name)` sagas"
        let advice: String = "Declare a saga with another name, and keep this one until they have ended."
        for step in before.steps {
            guard let current = after.steps[named: step.name] else {
                reject("\(sagas) need the step `\(step.name)`. Keep it until they have ended.")
                continue
            }
            if step.role != current.role {
                reject("\(sagas) cannot run the step `\(step.name)`, which is now of another kind. \(advice)")
            } else if step.compensates == true && current.compensates != true {
                reject("\(sagas) need the compensation of the step `\(step.name)`. Keep it until they have ended.")
            } else if step.compensates != true && current.compensates == true {
                allow("The step `\(step.name)` of the saga `\(before.name)` has a new compensation.")
            }
            if let signal = step.signal, let now = current.signal {
                compareTypes(signal, now, in: .saga(before.name, part: "the signal `\(step.name)`"))
            }
        }
        if before.stages(sharedWith: after) != after.stages(sharedWith: before) {
            reject("\(sagas) run their steps in the old order, which the new code may not expect. \(advice)")
        }
        for added in after.steps.missing(from: before.steps) {
            allow("The saga `\(before.name)` has the new step `\(added.name)`, which earlier sagas do not run.")
        }
    }

    private mutating func compareWorkflows(_ before: Entry, _ after: Entry) {
        for workflow in before.workflows {
            guard let current = after.workflows[named: workflow.name] else {
                reject(
                    "Unfinished `\(workflow.name)` workflows need their registration in `\(before.name)`. "
                        + "Keep it until they have ended.")
                continue
            }
            compareTypes(workflow.input, current.input, in: .workflow(workflow.name, part: "the input"))
            compareTypes(workflow.output, current.output, in: .workflow(workflow.name, part: "the output"))
        }
        for added in after.workflows.missing(from: before.workflows) { allow("The workflow `\(added.name)` is new.") }
    }

    /// A removal is harmless. Together with an addition it may be a rename, which is not.
    private mutating func compareJobs(_ before: Entry, _ after: Entry) {
        let added: [String] = after.jobs.filter { !before.jobs.contains($0) }
        for job in before.jobs where !after.jobs.contains(job) {
            let change: String = "The job `\(job)` of `\(before.name)` was removed."
            if let successor = added.first {
                reject(
                    "\(change) If it is now `\(successor)`, it loses its schedule, and both versions run it. "
                        + "Keep the old name.")
            } else {
                allow(change)
            }
        }
        for job in added { allow("The job `\(job)` of `\(before.name)` is new.") }
    }

    private mutating func compareSettings(_ before: Entry, _ after: Entry) {
        let added: [AppContract.SettingEntry] = after.settings.missing(from: before.settings)
        for setting in before.settings {
            let subject: String = "The setting `\(setting.name)` of `\(before.name)`"
            if let current = after.settings[named: setting.name] {
                guard current.type != setting.type else { continue }
                let change: String = "\(subject) changed from `\(setting.type)` to `\(current.type)`."
                if current.admitsValues(of: setting) {
                    allow(change)
                } else {
                    reject(
                        "\(change) A value that an operator has stored may no longer apply. Change that value first.")
                }
            } else if let successor = added.first {
                reject(
                    "\(subject) was removed. If it is now `\(successor.name)`, the value that an operator has stored "
                        + "no longer applies. Keep the old key.")
            } else {
                allow("\(subject) was removed.")
            }
        }
        for setting in added { allow("The setting `\(setting.name)` of `\(before.name)` is new.") }
    }

    private mutating func comparePartitionKeys(_ before: Entry, _ after: Entry) {
        let component: String = "`\(before.name)`"
        guard let key = before.partitionKey else {
            guard after.partitionKey != nil else { return }
            return reject(
                "\(component) has a new partition key, and older replicas cannot run on partitioned data. "
                    + "Stop them before this version starts, and do not roll it back.")
        }
        guard let current = after.partitionKey, current.kind == key.kind else {
            return reject("The existing data of \(component) is placed by the partition key `\(key.kind)`. Keep it.")
        }
        for table in key.tables where current.tables[named: table.name] != table {
            let placement: String = table.column.map { "placed by the column `\($0)`" } ?? "local to their partition"
            reject(
                "The existing rows of the table `\(table.name)` of \(component) are \(placement). "
                    + "Keep that in the partition key.")
        }
        for added in current.tables.missing(from: key.tables) {
            allow("The partition key of \(component) has the new table `\(added.name)`.")
        }
    }

    private mutating func compareMigrations(_ before: Entry, _ after: Entry) {
        for group in Set((before.migrations + after.migrations).map(\.group)).sorted() {
            let applied: [AppContract.Migration] = before.migrations.filter { $0.group == group }
            let wanted: [AppContract.Migration] = after.migrations.filter { $0.group == group }
            func title(_ migration: AppContract.Migration) -> String {
                "migration `\(group == "main" ? "" : "\(group)/")\(migration.name)` of `\(before.name)`"
            }
            for migration in applied {
                guard let current = wanted[named: migration.name] else {
                    reject("Existing databases have the \(title(migration)). Keep it, with its name and group.")
                    continue
                }
                if let checksum = migration.checksum, let now = current.checksum, checksum != now {
                    reject(
                        "The \(title(migration)) was edited, but existing databases do not run it again. "
                            + "Restore it, and append a new one.")
                } else if migration != current {
                    allow("The \(title(migration)) is declared differently. Existing databases do not run it again.")
                }
            }
            let kept: [AppContract.Migration] = applied.filter { wanted[named: $0.name] != nil }
            if let moved = zip(kept, wanted).first(where: { $0.0.name != $0.1.name }) {
                reject(
                    "Existing databases have the \(title(moved.0)) where `\(moved.1.name)` is now. "
                        + "Keep the order, and append new migrations.")
            }
            for added in wanted.missing(from: applied) {
                if added.compatibility == "compatible" || applied.isEmpty && AppContract.isLibraryGroup(group) {
                    allow("The \(title(added)) is new.")
                } else {
                    reject(
                        "The new \(title(added)) is breaking: older replicas cannot start after it, so there is no "
                            + "rollback. Make it additive, or declare `compatibility: .compatible` if they can run on it."
                    )
                }
            }
        }
    }
}

extension AppContract.SagaEntry {
    /// Returns the names of the steps that `other` has too, with one set for those that run at the same time.
    fileprivate func stages(sharedWith other: Self) -> [Set<String>] {
        var stages: [Set<String>] = [[]]
        for step in steps {
            if step.parallel != true { stages.append([]) }
            if other.steps[named: step.name] != nil { stages[stages.count - 1].insert(step.name) }
        }
        return stages.filter { !$0.isEmpty }
    }
}

extension AppContract.SettingEntry {
    /// Returns whether this setting has the type of `other`, and at least its range.
    fileprivate func admitsValues(of other: Self) -> Bool {
        let words: [Substring] = type.split(separator: " ", maxSplits: 1)
        guard words.first == other.type.split(separator: " ").first else { return false }
        guard words.count > 1 else { return true }
        guard let range = limits, let earlier = other.limits else { return false }
        return range.low <= earlier.low && earlier.high <= range.high
    }

    private var limits: (low: Double, high: Double)? {
        let ends: [Double] = type.drop { $0 != " " }.dropFirst().split(separator: "..").compactMap { end in
            Double(end) ?? GoDuration.parse(String(end)).map { $0 / Duration.seconds(1) }
        }
        return ends.count == 2 ? (ends[0], ends[1]) : nil
    }
}
