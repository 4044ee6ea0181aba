/**
 * Finds and erases the errors in stored evidence. A process without monitoring erases too, so this
 * knows no more of the stored forms than that they are JSON, and how the history packs its rows.
 * Add each new namespace that may quote an error here.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { ErasedErrors, ErrorSurveyor } from '../telemetry/index.ts'
import type { EvidencePairs } from './evidence-pairs.ts'

const MONTH_MS = 30 * 86_400_000
/** The namespaces, with the longest lifetimes of their values. */
const QUOTING: Readonly<Record<string, number | null>> = {
  'evidence.failures': null,
  'evidence.samples': null,
  'evidence.problems': null,
  'evidence.lines': null,
  problems: MONTH_MS,
  baselines: 900_000,
  'alerts.incidents': null,
  work_history: MONTH_MS,
  worker_history: null,
  worker_alerts: null,
}
/** The periods of an hour outlast all spans. The shorter ones do not, so they are not surveyed. */
export const SURVEYED_SECONDS = 3_600
const OWNED: Readonly<Record<string, string>> = {
  'evidence.failures': '',
  'evidence.problems': '',
  work_history: `${SURVEYED_SECONDS}/`,
  worker_history: `${SURVEYED_SECONDS}/`,
}
const HAS_ERRORS = /"(?:errors|exceptions)":/

export async function surveyStored(pairs: EvidencePairs, surveyor: ErrorSurveyor): Promise<void> {
  for (const [namespace, prefix] of Object.entries(OWNED))
    await pairs.read(namespace, prefix, (text) => {
      const value = parsed(text)
      if (typeof value?.packed === 'string') surveyPacked(value.packed, surveyor)
      else surveyor.read(value)
    })
}

export async function eraseStored(pairs: EvidencePairs, erased: ErasedErrors): Promise<void> {
  function change(text: string): string {
    const value = parsed(text)
    if (typeof value?.packed !== 'string')
      return erased.eraseIn(value) ? JSON.stringify(value) : text
    const packed = erasedPacked(value.packed, erased)
    return packed === value.packed ? text : JSON.stringify({ ...value, packed })
  }
  for (const [namespace, keptMs] of Object.entries(QUOTING))
    await pairs.rewrite(namespace, change, keptMs)
}

export function surveyPacked(packed: string, surveyor: ErrorSurveyor): void {
  for (const line of linesOf(packed)) surveyor.read(failedRow(line))
}

/** Returns the text itself if none of its rows quotes an erased error. */
export function erasedPacked(packed: string, erased: ErasedErrors): string {
  const before = linesOf(packed)
  const after = before.map((line) => {
    const row = failedRow(line)
    return erased.eraseIn(row) ? line.slice(0, line.indexOf('[')) + JSON.stringify(row) : line
  })
  if (after.every((line, at) => line === before[at])) return packed
  const text = after.join('\n')
  return isPlain(packed) ? text : deflateRawSync(text).toString('base64')
}

/** Base64 has no brackets. */
function isPlain(packed: string): boolean {
  return packed.slice(0, 2).includes('[')
}

/** No reader gets anything from a damaged period. */
function linesOf(packed: string): string[] {
  try {
    return String(isPlain(packed) ? packed : inflateRawSync(Buffer.from(packed, 'base64'))).split(
      '\n',
    )
  } catch {
    return []
  }
}

function failedRow(line: string): unknown {
  return HAS_ERRORS.test(line) ? parsed(line.slice(line.indexOf('['))) : undefined
}

function parsed(text: string): { readonly packed?: unknown } | undefined {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
