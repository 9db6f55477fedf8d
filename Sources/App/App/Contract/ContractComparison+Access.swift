extension ContractComparison {
    mutating func compareAudiences(of subject: String, _ before: String, _ after: String) {
        guard before != after else { return }
        let change: String = "The audience of \(subject) changed from `\(before)` to `\(after)`."
        let earlier: Set<Substring> = Set(Audience.alternatives(in: before))
        let current: Set<Substring> = Set(Audience.alternatives(in: after))
        let isPublic: Bool = current.contains("anyone")
        // The callers that have needed a rule, and now need none.
        let isRuleLost: Bool = earlier.contains { alternative in
            guard let start = alternative.firstRange(of: " (")?.lowerBound else { return false }
            let callers: Substring = alternative[..<start]
            return isPublic || current.contains(callers) && !earlier.contains(callers)
        }
        if isRuleLost {
            reject("\(change) Callers that its rule rejected are now admitted. Check that its data is meant for them.")
        } else if before == "internal" || isPublic || earlier.isSubset(of: current) {
            allow(change)
        } else {
            // This includes `users` in place of a scope, which admits machines.
            reject("\(change) Existing clients may be rejected. Give them the access that they need first.")
        }
    }

    mutating func compareTokenPlaces() {
        let before: [String] = old.tokenPlaces ?? []
        let after: [String] = new.tokenPlaces ?? []
        for place in before where !after.contains(place) {
            reject("Existing clients send their token in `\(place)`. Keep that place until none does.")
        }
        for place in after where !before.contains(place) { allow("Clients may now send their token in `\(place)`.") }
    }

    mutating func compareErrorBodies() {
        if let before = old.errorBody, let after = new.errorBody {
            compareTypes(before, after, in: .response(of: "App.errorFormat", isPublic: true))
        } else if old.errorBody != new.errorBody {
            reject(
                "The body of errors changed from `\(old.errorBody ?? "Problem")` to `\(new.errorBody ?? "Problem")`. "
                    + "Check that existing clients read both.")
        }
    }
}
