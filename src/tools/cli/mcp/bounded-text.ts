/** Fits an answer into an agent's context, and tells the agent how to get what was left out. */
import { isObject } from '../../../core/base/index.ts'
import { dataText } from './data-text.ts'
import { ToolFailure } from './failure-text.ts'

export interface Reply {
  readonly data: unknown
  /** Advice for the agent. It is not marked as data, so it must not quote the node's answer. */
  readonly notes?: readonly (string | false)[]
}

interface Selection {
  /** A JSON Pointer (RFC 6901). */
  readonly part?: string | undefined
  readonly offset?: number | undefined
}

interface Limits {
  readonly items: number
  readonly characters: number
}

interface Cut {
  readonly part: string
  readonly next_offset: number
  readonly total: number
}

/** @internal */
export const ANSWER_CHARACTERS_MAX = 24_000

/** These limits for each list and each text are tried in turn, until the answer fits. */
const LIMITS: readonly Limits[] = [
  { items: 1_000, characters: 20_000 },
  { items: 200, characters: 8_000 },
  { items: 100, characters: 3_000 },
  { items: 50, characters: 1_500 },
  { items: 30, characters: 1_000 },
  { items: 20, characters: 600 },
  { items: 10, characters: 400 },
  { items: 5, characters: 300 },
  { items: 2, characters: 200 },
  { items: 1, characters: 100 },
]
/** An object is usually a record, which is of little use without its last members. */
const MEMBERS_MIN = 50
/** A problem lists only its worst consequences, unless the agent asks for that very part. */
const CONSEQUENCES = { part: /^\/(?:problem|problems\/\d+)\/consequences$/, items: 3 }
const DEPTH_MAX = 16
const CUTS_LISTED = 10
/** Even if every character must be escaped, this many fit into an answer. */
const LAST_RESORT_CHARACTERS = 3_000

/** @throws {ToolFailure} If the answer has no such part. */
export function boundedText({ data, notes = [] }: Reply, selection: Selection = {}): string {
  const { offset = 0, part = '' } = selection
  const whole = partOf(data, part)
  const textOf = (value: unknown, ...more: (string | false)[]): string =>
    [dataText(value), ...notes, ...more].filter((line) => line !== false).join('\n')
  for (const limits of LIMITS) {
    const trimmer = new Trimmer(limits)
    const answer = trimmer.trim(whole, part, 0, offset)
    const { cuts } = trimmer
    const text =
      cuts.length === 0
        ? textOf({ answer })
        : textOf({ answer, cut: cuts.slice(0, CUTS_LISTED) }, cutNote(cuts.length))
    if (text.length <= ANSWER_CHARACTERS_MAX) return text
  }
  return textOf(
    { answer_begins: JSON.stringify(whole).slice(0, LAST_RESORT_CHARACTERS) },
    'The answer was cut to the beginning of its JSON. Repeat the call with a narrower "part".',
  )
}

function cutNote(count: number): string {
  const listed = count > CUTS_LISTED ? `the first ${CUTS_LISTED}` : 'them'
  return `The answer was cut in ${count} ${count === 1 ? 'place' : 'places'}, and "cut" lists ${listed}. To read on, repeat the call with that "part", and with its next_offset as "offset".`
}

function partOf(data: unknown, pointer: string): unknown {
  let found = data
  for (const step of pointer.split('/').slice(pointer.startsWith('/') || pointer === '' ? 1 : 0)) {
    const name = step.replaceAll('~1', '/').replaceAll('~0', '~')
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, name))
      throw new ToolFailure(
        'The answer has no such part. A part begins below "answer". Repeat the call without "part" to see what there is.',
      )
    found = (found as Record<string, unknown>)[name]
  }
  return found
}

/** Copies a value within limits, and records what it leaves out, the outermost first. */
class Trimmer {
  readonly cuts: Cut[] = []
  readonly #limits: Limits

  constructor(limits: Limits) {
    this.#limits = limits
  }

  trim(value: unknown, part: string, depth: number, offset = 0): unknown {
    const { characters } = this.#limits
    const { items } = depth > 0 && CONSEQUENCES.part.test(part) ? CONSEQUENCES : this.#limits
    const end = (total: number, limit: number): number => {
      const next_offset = offset + (depth > DEPTH_MAX ? 0 : limit)
      if (next_offset < total) this.cuts.push({ part, next_offset, total })
      return next_offset
    }
    const inner = (member: unknown, name: string): unknown =>
      this.trim(member, `${part}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`, depth + 1)
    if (typeof value === 'number') return rounded(value)
    if (typeof value === 'string') return value.slice(offset, end(value.length, characters))
    if (Array.isArray(value))
      return value
        .slice(offset, end(value.length, items))
        .map((item, index) => inner(item, `${offset + index}`))
    if (!isObject(value)) return value
    const members = Object.entries(value)
    return Object.fromEntries(
      members
        .slice(offset, end(members.length, Math.max(items, MEMBERS_MIN)))
        .map(([name, member]) => [name, inner(member, name)]),
    )
  }
}

/** Measurements have up to 17 digits, which would only fill the agent's context. */
function rounded(number: number): number {
  return Number(Math.abs(number) < 1 ? number.toPrecision(3) : number.toFixed(3))
}
