/** States what is wrong with a level: with open work, a resource or the database. */
import { memoryText } from '../../../core/wire/index.ts'
import { countText, listed, timeText } from './amounts.ts'
import { affectedValues, type Degradation } from './degradation.ts'
import type { Growth } from './growth.ts'
import { isMemory } from './levels.ts'
import type { JudgedRow } from './measures.ts'

/** @param operations The subject's operations in the plural, such as `calls of 'quote'`. */
export function levelStatement(
  degradation: Degradation,
  reading: JudgedRow,
  operations: string,
): string {
  const { growth, series } = degradation
  if (growth !== undefined) return growthStatement(degradation, reading, growth)
  const { key, reason } = reading.labels
  const { key_level: part = 0, level = 0, limit = 0, oldest_ms: oldestMs = 0 } = reading.cell
  const [amount, age] = [countText(level), timeText(oldestMs)]
  const application = key ?? 'another application'
  switch (series.operation) {
    case 'connections':
      // Superusers can also take the connections that are reserved beyond the limit.
      return `${amount} of the ${countText(Math.max(level, limit))} connections that ${series.name} allows are in use, ${countText(part)} of them by ${application}`
    case 'transactions':
      return `a transaction of ${application} has been open in ${series.name} for ${age}`
    case 'dead_rows':
      return `${series.name} keeps ${amount} dead rows, most of them in table ${key}`
    case 'scanned_rows':
      return `${series.name} scans ${amount} rows a second without an index, most of them in table ${key}`
    case 'contention':
      return `${amount} statements in ${series.name} wait for a lock${key === undefined ? '' : `, most of them on table ${key}`}`
    case 'lock_waits':
      return `statements in ${series.name} have waited up to ${age} for a lock that ${application} holds`
    default: {
      const state = reason === undefined ? 'have not ended' : `wait for ${reason}`
      // The key is often the id of a user, and this sentence goes to the alert channels.
      return `${amount} ${operations} ${state}, the oldest for ${age}`
    }
  }
}

function growthStatement(
  degradation: Degradation,
  { cell, labels }: JudgedRow,
  growth: Growth,
): string {
  const { name } = degradation.series
  const { level = 0, limit = 0 } = cell
  const text = isMemory(name) ? memoryText : countText
  const what = isMemory(name) ? name : `number of ${name.replaceAll('_', ' ')}`
  const release = labels.release === undefined ? '' : ` in release ${labels.release}`
  const others = affectedValues(degradation, 'node').filter((node) => node !== labels.node)
  const also = others.length === 0 ? '' : `. It also grows on ${listed(others)}`
  return `the ${what} of ${labels.node}${release} grows by ${text(60 * growth.perSecond)} a minute, and is now ${text(level)}. At this rate, it reaches its limit of ${text(limit)} in ${timeText(1000 * growth.secondsLeft)}${also}`
}
