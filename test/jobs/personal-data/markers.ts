/** The markers that stand for a customer's data, and how to find them in bytes of any kind. */
import { gunzipSync, inflateRawSync } from 'node:zlib'
import { LRUCache } from 'lru-cache'

/** These are handed over as data. */
const VALUES = [
  'input',
  'header',
  'result',
  'stepResult',
  'signal',
  'operatorSignal',
  'request',
  'answer',
  'refusal',
  'output',
  'progress',
  'checkpoint',
  'childInput',
  'childResult',
  'nextInput',
  'failedInput',
  'jobPayload',
  'jobProgress',
  'dependencyResult',
  'event',
  'collectedEvent',
  'message',
  'messageHeader',
  'deadLetter',
  'queueSchedule',
  'runSchedule',
  'chatQuestion',
  'chatAnswer',
  'callArgument',
  'errorDetails',
  'errorStack',
] as const

/** An error quotes these in the way of a driver or a validator. */
const QUOTED = [
  'stepQuery',
  'stepCause',
  'jobQuery',
  'jobCause',
  'messageQuery',
  'messageCause',
  'callQuery',
  'callCause',
  'hookQuery',
  'hookCause',
  'refusedInput',
  'refusedSignal',
  'refusedMessage',
  'cancelAddress',
  'soughtAddress',
] as const

/** These are plain words in a sentence, which only `withholdErrorMessages` can remove. */
export const WORDS = [
  'stepWord',
  'causeWord',
  'runWord',
  'jobWord',
  'messageWord',
  'callWord',
  'cancelWord',
] as const

export const MARKER_NAMES = [...VALUES, ...QUOTED, ...WORDS]
export type MarkerName = (typeof MARKER_NAMES)[number]

/** Each is a word in lower case, so that no rule for ids or keys removes it by luck. */
export const MARKERS = Object.fromEntries(
  MARKER_NAMES.map((name) => [name, `xax${name.toLowerCase()}xax`]),
) as Readonly<Record<MarkerName, string>>

const SPELLINGS = new Map(MARKER_NAMES.map((name) => [name, spellings(MARKERS[name])]))
/** Most contents have no marker, and one search shows that much sooner than hundreds. */
const ANY_SPELLING = new RegExp([...SPELLINGS.values()].flat().join('|').replaceAll('+', '\\+'))

/** Also finds markers in UTF-16, hex, base64, gzip, and deflated base64. */
export function markersIn(content: string | Uint8Array): MarkerName[] {
  const all = readable(content)
  if (!ANY_SPELLING.test(all)) return []
  return MARKER_NAMES.filter((name) => SPELLINGS.get(name)?.some((one) => all.includes(one)))
}

/** The same ids stand in thousands of answers, and a failed attempt to inflate one is slow. */
const inflatedRuns = new LRUCache<string, string>({
  max: 100_000,
  memoMethod: (run) => String(unpacked(inflateRawSync, Buffer.from(run, 'base64')) ?? ''),
})

/** Returns the content as text, followed by the parts of it that are compressed. */
export function readable(content: string | Uint8Array): string {
  const bytes = Buffer.from(content)
  const text = (unpacked(gunzipSync, bytes) ?? bytes).toString('latin1')
  const inflated = (text.match(/[A-Za-z\d+/]{24,}/g) ?? []).map((run) => inflatedRuns.memo(run))
  return text + inflated.join('\n')
}

function spellings(marker: string): string[] {
  const bytes = Buffer.from(marker)
  // Base64 has three alignments, and its last group depends on the bytes that follow.
  const base64 = [0, 1, 2].map((skipped) =>
    bytes.subarray(skipped, bytes.length - ((bytes.length - skipped) % 3)).toString('base64'),
  )
  const hex = bytes.toString('hex')
  return [marker, [...marker].join('\0'), hex, hex.toUpperCase(), ...base64]
}

function unpacked(unpack: (bytes: Buffer) => Buffer, bytes: Buffer): Buffer | undefined {
  try {
    return unpack(bytes)
  } catch {
    return undefined
  }
}
