import type { JobPart } from '../job-table.ts'

/** The parts of one job. A long run has thousands, so they are found without a scan. */
export class NamedParts extends Map<string, string> {
  /** The names in their order. Most jobs are never searched, so the first search creates it. */
  #sorted: string[] | undefined

  override set(name: string, value: string): this {
    if (!this.has(name)) this.#sorted?.splice(placeIn(this.#sorted, name), 0, name)
    return super.set(name, value)
  }

  override delete(name: string): boolean {
    if (this.has(name)) this.#sorted?.splice(placeIn(this.#sorted, name), 1)
    return super.delete(name)
  }

  /** Yields the parts whose names start with `prefix` and sort after `afterName`, in that order. */
  *find(prefix: string, afterName = ''): Generator<JobPart> {
    this.#sorted ??= [...this.keys()].sort()
    const names = this.#sorted
    let at = placeIn(names, afterName > prefix ? afterName : prefix)
    for (let name = names[at]; name?.startsWith(prefix); name = names[++at])
      if (name !== afterName) yield { name, value: this.get(name) as string }
  }
}

/** Returns the number of names that sort before this one. */
function placeIn(names: readonly string[], name: string): number {
  let [low, high] = [0, names.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((names[middle] as string) < name) low = middle + 1
    else high = middle
  }
  return low
}
