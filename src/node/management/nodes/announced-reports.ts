/**
 * What nodes report of themselves in the tags of their report function: read once for each state of
 * the catalog.
 */
import type { Catalog } from '../../../fabric/index.ts'
import { REPORT_FUNCTION } from '../../../wire/index.ts'
import { reportIn } from './node-name.ts'

export class AnnouncedReports {
  readonly #catalog: Pick<Catalog, 'functionsNamed' | 'generation'>
  #generation = -1
  #byNode: ReadonlyMap<string, ReturnType<typeof reportIn>> = new Map()

  constructor(catalog: Pick<Catalog, 'functionsNamed' | 'generation'>) {
    this.#catalog = catalog
  }

  of(nodeId: string): ReturnType<typeof reportIn> | undefined {
    if (this.#generation !== this.#catalog.generation) {
      this.#generation = this.#catalog.generation
      const entries = this.#catalog.functionsNamed(REPORT_FUNCTION)
      this.#byNode = new Map(entries.map(({ node_id, tags }) => [node_id, reportIn(tags)]))
    }
    return this.#byNode.get(nodeId)
  }
}
