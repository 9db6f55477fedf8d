public import ApusPrimitives

extension Optional {
    @inlinable
    func lowestAddress<Element: ~Copyable>(above floor: UInt) -> UInt where Wrapped == Channel<Element> {
        guard let self, self.address > floor else { return .max }
        return self.address
    }

    @inlinable
    func lock<Element: ~Copyable>(ifAt address: UInt) -> Bool where Wrapped == Channel<Element> {
        guard let self, self.address == address else { return false }
        self.lock.lock()
        return true
    }

    @inlinable
    func unlock<Element: ~Copyable>(ifAt address: UInt) -> Bool where Wrapped == Channel<Element> {
        guard let self, self.address == address else { return false }
        self.lock.unlock()
        return true
    }
}
