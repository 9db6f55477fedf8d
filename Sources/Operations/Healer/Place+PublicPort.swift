import ApusHealing

/// Behind an application's gateway, the component `user-1` also registers its public routes, as `user-public-1`.
extension Place {
    private static let publicSuffix: String = "-public"

    /// The registration that this instance has for its public routes, if it has any.
    var publicPort: Place {
        let name: String = service + Self.publicSuffix
        return Place(name, instance.map { name + $0.trimmingPrefix(service) })
    }

    /// Returns the deployed service or instance whose public routes this is, and otherwise this place.
    func deployed(in view: SystemView) -> Place {
        let name = String(service.dropLast(Self.publicSuffix.count))
        guard service.hasSuffix(Self.publicSuffix), view.sizes[name] != nil, view.sizes[service] == nil else {
            return self
        }
        return Place(name, instance.map { name + $0.trimmingPrefix(service) })
    }
}
