/**
 * Reads what nodes announce about themselves in the tags of their report function. The result is
 * cached per catalog generation.
 */
import type { Catalog } from '../../../cluster/fabric/index.ts'
import { reportIn } from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'

type Report = ReturnType<typeof reportIn>

const DEPARTED_MAX = 1_000

export class AnnouncedReports {
  readonly #catalog: Pick<Catalog, 'functionsNamed' | 'generation'>
  #generation = -1
  #byNode: ReadonlyMap<string, Report> = new Map()
  readonly #departed = new Map<string, Report>()

  constructor(catalog: Pick<Catalog, 'functionsNamed' | 'generation'>) {
    this.#catalog = catalog
  }

  of(nodeId: string): Report | undefined {
    if (this.#generation !== this.#catalog.generation) this.#read()
    return this.#byNode.get(nodeId)
  }

  /** Like {@link of}, but also knows a node that has left since an earlier reading. */
  lastOf(nodeId: string): Report | undefined {
    return this.of(nodeId) ?? this.#departed.get(nodeId)
  }

  #read(): void {
    const before = this.#byNode
    this.#generation = this.#catalog.generation
    const entries = this.#catalog.functionsNamed(REPORT_FUNCTION)
    this.#byNode = new Map(entries.map(({ node_id, tags }) => [node_id, reportIn(tags)]))
    for (const [id, report] of before) if (!this.#byNode.has(id)) this.#departed.set(id, report)
    for (const id of this.#departed.keys())
      if (this.#byNode.has(id) || this.#departed.size > DEPARTED_MAX) this.#departed.delete(id)
  }
}
