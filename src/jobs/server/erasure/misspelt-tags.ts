/** Tells a misspelt name of a tag from a customer without work, where the stored work allows it. */
import { nearestName } from '../../../core/telemetry/index.ts'
import { type Tags, tagsIn } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { LATEST, STORED_STATES } from '../jobs/job-inspection.ts'

const SAMPLED_MAX = 100
const SAMPLED_BYTES_MAX = 1_000_000

/** Returns the names of the tags that the latest jobs and the next messages have. */
export async function sampleTagNames(queue: Queue): Promise<string[]> {
  const scan = { before: LATEST, states: STORED_STATES, sinceMs: 0, max: SAMPLED_MAX }
  const jobs = await queue.erasure.jobs.scan(scan)
  // A message that is too large for the sample makes this reject.
  const messages = await queue.peek(SAMPLED_MAX, SAMPLED_BYTES_MAX).catch(() => [])
  const all = [
    ...jobs.map(({ tags }) => tags),
    ...messages.map((one) => tagsIn(one.options.headers)),
  ]
  return [...new Set(all.flatMap((tags) => Object.keys(tags ?? {})))]
}

/** Returns undefined unless some name is not in use, and resembles one that is. */
export function correctedTags(tags: Tags, used: ReadonlySet<string>): Tags | undefined {
  const entries = Object.entries(tags).map(([name, value]) => {
    const isAlike = (other: string) => stemOf(other) === stemOf(name)
    const meant = used.has(name) ? name : (nearestName(name, used) ?? used.values().find(isAlike))
    return [meant ?? name, value] as const
  })
  const isSame = entries.every(([name]) => Object.hasOwn(tags, name))
  return isSame ? undefined : Object.fromEntries(entries)
}

/** `customer`, `customerId` and `customer_id` have one stem. */
function stemOf(name: string): string {
  return name
    .toLowerCase()
    .replace(/[_.:-]/g, '')
    .replace(/id$/, '')
}
