/**
 * Which entries were computed from which others. What an entry depends on need not be in the cache.
 */
export class Dependents {
  /** By what they depend on. */
  readonly #dependents = new Map<string, Set<string>>()
  readonly #dependencies = new Map<string, readonly string[]>()

  get isEmpty(): boolean {
    return this.#dependencies.size === 0
  }

  /** Replaces what `key` depended on before. */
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

  /** Those that depend on it, also by way of others; without itself. */
  all(key: string): Set<string> {
    const found = new Set([key])
    for (const base of found)
      for (const dependent of this.#dependents.get(base) ?? []) found.add(dependent)
    found.delete(key)
    return found
  }
}
