/**
 * Tracks which entries were computed from which others. A dependency does not have to be in the
 * cache.
 */
export class Dependents {
  /** Maps each key to the keys that depend on it. */
  readonly #dependents = new Map<string, Set<string>>()
  readonly #dependencies = new Map<string, readonly string[]>()

  get isEmpty(): boolean {
    return this.#dependencies.size === 0
  }

  /** Sets the dependencies of `key`, replacing its previous ones. */
  set(key: string, dependencies: readonly string[]): void {
    this.delete(key)
    if (dependencies.length === 0) return
    this.#dependencies.set(key, dependencies)
    for (const dependency of dependencies) {
      const dependents = this.#dependents.get(dependency)
      if (dependents === undefined) this.#dependents.set(dependency, new Set([key]))
      else dependents.add(key)
    }
  }

  delete(key: string): void {
    if (this.isEmpty) return
    const dependencies = this.#dependencies.get(key)
    if (dependencies === undefined) return
    this.#dependencies.delete(key)
    for (const dependency of dependencies) {
      const dependents = this.#dependents.get(dependency)
      dependents?.delete(key)
      if (dependents?.size === 0) this.#dependents.delete(dependency)
    }
  }

  /** Returns all keys that depend on `key` directly or transitively, excluding `key` itself. */
  all(key: string): Set<string> {
    const found = new Set([key])
    for (const base of found)
      for (const dependent of this.#dependents.get(base) ?? []) found.add(dependent)
    found.delete(key)
    return found
  }
}
