/** Remembers which routes and schedules a moving queue has sent to its target. */
import { SCHEDULED_HEADER } from '../../../wire/index.ts'
import type { QueueSources } from '../../registry/queue-definitions.ts'

export class SentSources {
  /** The definitions as JSON, by the pattern of a route and by the name of a schedule. */
  readonly #routes = new Map<string, string>()
  readonly #schedules = new Map<string, string>()

  constructor(first: QueueSources) {
    this.add(first)
  }

  add({ routes, schedules }: QueueSources): void {
    for (const one of routes) this.#routes.set(one.pattern, definitionOf(one))
    for (const one of schedules) this.#schedules.set(one.name, definitionOf(one))
  }

  /** Returns those that are new or have changed, or undefined if there are none. */
  missing(all: QueueSources): QueueSources | undefined {
    const routes = all.routes.filter((one) => this.#routes.get(one.pattern) !== definitionOf(one))
    const schedules = all.schedules.filter(
      (one) => this.#schedules.get(one.name) !== definitionOf(one),
    )
    return routes.length + schedules.length > 0 ? { routes, schedules } : undefined
  }
}

/** A schedule that has only ticked, or was declared again, has not changed. */
function definitionOf(source: object): string {
  const ofIds = { salt: undefined, idsSinceMs: undefined, setBacks: undefined }
  return JSON.stringify({ ...source, ...ofIds, dueMs: undefined }, (name, value) =>
    name === SCHEDULED_HEADER ? undefined : value,
  )
}
