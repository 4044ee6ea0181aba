/** How the command line and the dashboard name and scale levels, profiles and answers. */
import type { WorkNumbers } from './management-work.ts'

export interface LevelUnit {
  readonly title: string
  /** The size of the unit that the title names. */
  readonly unit: number
}

const RESOURCES: ReadonlyMap<string, LevelUnit> = new Map([
  ['heap', { title: 'MB', unit: 2 ** 20 }],
  ['memory', { title: 'MB', unit: 2 ** 20 }],
  ['cpu', { title: '% of a core', unit: 1 }],
])

export function levelUnit(kind: string, name = ''): LevelUnit {
  return (kind === 'resource' && RESOURCES.get(name)) || { title: 'Count', unit: 1 }
}

/** Writes an amount of memory in the megabytes of its charts and of Node.js's options. */
export function memoryText(bytes: number): string {
  const megabytes = bytes / 2 ** 20
  return `${megabytes.toFixed(megabytes < 10 ? 1 : 0)} MB`
}

/** Writes a value of a profile with its unit. */
export function profiledAmount(kind: 'cpu' | 'heap', value: number): string {
  return kind === 'cpu' ? `${Math.round(value)} ms` : memoryText(value)
}

/** Writes the size of a message or an answer. */
export function sizeText(bytes: number): string {
  if (bytes < 1_000) return `${Math.round(bytes)} bytes`
  if (bytes < 1e6) return `${rounded(bytes / 1e3)} kB`
  return bytes < 1e9 ? `${rounded(bytes / 1e6)} MB` : `${rounded(bytes / 1e9)} GB`
}

/** Writes an amount of an investigation's account in the unit of its measure. */
export function accountAmount(measure: string, value: number): string {
  if (measure === 'failures') return `${rounded(100 * value)} %`
  if (measure === 'size') return sizeText(value)
  if (measure === 'rate')
    return value >= 1 || value === 0
      ? `${rounded(value)} a second`
      : `${rounded(60 * value)} a minute`
  if (measure !== 'time') return String(rounded(Number(value.toFixed(2))))
  if (value < 1_000) return `${value < 1 ? Number(value.toFixed(1)) : rounded(value)} ms`
  return value < 120_000 ? `${rounded(value / 1_000)} s` : `${rounded(value / 60_000)} min`
}

const ANSWERS_SHOWN = 4

/** Writes the shares of a dependency's most frequent kinds of answer. */
export function answersText({ answers = [], count }: WorkNumbers): string {
  const shown = answers.slice(0, ANSWERS_SHOWN)
  return shown.map((one) => `${rounded((100 * one.count) / count)} % ${one.kind}`).join(', ')
}

/** Histograms are not more exact than two digits. */
export function rounded(value: number): number {
  return value >= 100 ? Math.round(value / 10) * 10 : Number(value.toPrecision(2))
}

export function placeNoun({ is }: { readonly is: string }): string {
  return is === 'host' ? 'outside host' : is
}

/** The map of one service would only repeat its call graph. */
export function isOfSeveralServices(map: {
  readonly places: readonly { readonly is: string }[]
}): boolean {
  return map.places.filter(({ is }) => is === 'service').length > 1
}
