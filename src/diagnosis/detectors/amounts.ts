/** Formats the numbers and lists in the sentences of the detectors. */

const NAMED_MAX = 3

export function listed(names: readonly string[]): string {
  const named = names.slice(0, NAMED_MAX).join(', ')
  return names.length > NAMED_MAX ? `${named} and ${names.length - NAMED_MAX} more` : named
}

export function sizeText(bytes: number): string {
  if (bytes < 1_000) return `${Math.round(bytes)} bytes`
  if (bytes < 1e6) return `${rounded(bytes / 1e3)} kB`
  return bytes < 1e9 ? `${rounded(bytes / 1e6)} MB` : `${rounded(bytes / 1e9)} GB`
}

export function timeText(ms: number): string {
  if (ms < 1) return 'less than 1 ms'
  if (ms < 1_000) return `${rounded(ms)} ms`
  return ms < 120_000 ? `${rounded(ms / 1_000)} s` : `${rounded(ms / 60_000)} min`
}

/** Histograms are not more exact than two digits. */
export function rounded(value: number): number {
  return value >= 100 ? Math.round(value / 10) * 10 : Number(value.toPrecision(2))
}

export function countText(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ',')
}
