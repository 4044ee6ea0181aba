/** Formats the numbers and lists in the sentences of the detectors. */
import { rounded } from '../../../core/wire/index.ts'

const NAMED_MAX = 3

export function listed(names: readonly string[]): string {
  const named = names.slice(0, NAMED_MAX).join(', ')
  return names.length > NAMED_MAX ? `${named} and ${names.length - NAMED_MAX} more` : named
}

export function timeText(ms: number): string {
  if (ms < 1) return 'less than 1 ms'
  if (ms < 1_000) return `${rounded(ms)} ms`
  return ms < 120_000 ? `${rounded(ms / 1_000)} s` : `${rounded(ms / 60_000)} min`
}

export function countText(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ',')
}
