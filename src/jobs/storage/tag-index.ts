/** Finds the ids that have some tags, in memory. Each tag is a term of the form `NAME=VALUE`. */
export class TagIndex {
  readonly #ids = new Map<string, Set<string>>()
  readonly #terms = new Map<string, readonly string[]>()

  /** Replaces the terms of an id. */
  set(id: string, terms: readonly string[]): void {
    this.delete(id)
    if (terms.length > 0) this.#terms.set(id, terms)
    for (const term of terms) this.#ids.set(term, (this.#ids.get(term) ?? new Set()).add(id))
  }

  delete(id: string): void {
    if (this.#terms.size === 0) return
    for (const term of this.termsOf(id)) {
      const ids = this.#ids.get(term)
      if (ids?.delete(id) && ids.size === 0) this.#ids.delete(term)
    }
    this.#terms.delete(id)
  }

  termsOf(id: string): readonly string[] {
    return this.#terms.get(id) ?? []
  }

  /** Returns the ids that have all terms, oldest first. It reads only those of the rarest term. */
  find(
    terms: readonly string[],
    max = Number.POSITIVE_INFINITY,
    isWanted = (_id: string) => true,
  ): string[] {
    const sets = terms.map((term) => this.#ids.get(term) ?? new Set<string>())
    const [rarest, ...others] = sets.sort((a, b) => a.size - b.size)
    const ids = rarest?.values().filter((id) => others.every((set) => set.has(id)) && isWanted(id))
    return ids?.take(max).toArray() ?? []
  }
}
