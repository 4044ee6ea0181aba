import { numberedPart } from '../../../storage/index.ts'
import type { JobStore } from './job-store.ts'

/** Yields the values of a job's numbered parts, from a place on. */
export async function* numberedParts(
  store: JobStore,
  id: string,
  prefix: string,
  first = 0,
): AsyncGenerator<string> {
  for (let place = first; ; ) {
    const parts = await store.parts(id, prefix, place === 0 ? '' : numberedPart(prefix, place - 1))
    if (parts.length === 0) return
    place += parts.length
    for (const { value } of parts) yield value
  }
}
