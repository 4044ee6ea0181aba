/**
 * Finds the messages of known errors in the texts that quote them, such as log lines and the
 * sentences of problems. Those may have a message in any of its forms, and may have cut it short.
 */
import { maskCredentials } from '../../base/index.ts'
import { inOneLine, withoutValues } from '../../wire/index.ts'
import { errorFingerprint, errorKind } from '../work/names.ts'
import { REDACTED } from './error-forms.ts'
import { isOwnLine } from './own-errors.ts'
import { splitPlace, strictErrorText, WITHHELD_TEXT } from './strict-error.ts'

export const ERASED_TEXT = '(erased)'

const CLASS = /^(?:\w*(?:Error|Exception)|error): /
const WORD_CHARACTER = /[\p{L}\p{N}]/u
/** A message of fewer words could be a name or a state, so it counts only where errors stand. */
const PLAIN_WORDS_MIN = 3
const BEFORE_ERROR = /(?:: |detail=)$/
const AFTER_ERROR = /^(?:$|[^\p{L}\p{N} ]| \(| at )/u
/** A text counts as cut if it has this much of a message, and one of these endings follows. */
const CUTS: readonly (readonly [charactersMin: number, ending: RegExp])[] = [
  [12, /^ ?(?:…|\.{3})/],
  [40, /^(?:[.'"]?$| ?\((?:run|message) )/],
  [120, /^[.'")]/],
]
const CUT_MESSAGE_MIN = 150
const HEAD_CHARACTERS = 4

/** Returns the message of an error's form, or undefined if it cannot have a customer's data. */
export function messageOf(form: string): string | undefined {
  let rest = inOneLine(form).trim()
  for (let before = ''; rest !== before;) {
    before = rest
    if (isOwnLine(rest)) return undefined
    rest = splitPlace(rest)[1].replace(CLASS, '')
  }
  const isHarmless =
    rest.includes(WITHHELD_TEXT) || rest.includes(ERASED_TEXT) || strictErrorText(rest) === rest
  return isHarmless || !WORD_CHARACTER.test(rest) ? undefined : rest
}

export class ErrorPhrases {
  readonly #phrases: Set<string>
  readonly #sorted: readonly string[]
  readonly #heads: ReadonlySet<string>
  /** The longest comes first. */
  readonly #lengths: readonly number[]

  /** @param messages They come from {@link messageOf}. */
  constructor(messages: readonly string[]) {
    this.#phrases = new Set(messages.flatMap(variantsOf))
    this.#sorted = [...this.#phrases].sort()
    this.#heads = new Set(this.#sorted.map((phrase) => phrase.slice(0, HEAD_CHARACTERS)))
    this.#lengths = [...new Set(this.#sorted.map(({ length }) => length))].sort((a, b) => b - a)
  }

  /** Stops looking for the phrases that these {@link variantsOf} of other messages have too. */
  spare(variants: readonly string[]): void {
    for (const text of variants)
      for (const { phrase } of [...this.#matches(`: ${text}`)]) this.#phrases.delete(phrase)
  }

  /** Returns the text itself if it quotes none of the messages. */
  erasedFrom(text: string): string {
    if (this.#phrases.size === 0) return text
    // Records have an error in one line, and logs have it with its line breaks.
    const line = inOneLine(text)
    let [result, end] = ['', 0]
    for (const { at, phrase } of this.#matches(line)) {
      result += line.slice(end, at) + ERASED_TEXT
      end = at + phrase.length
    }
    return end === 0 ? text : result + line.slice(end)
  }

  *#matches(text: string): Generator<{ readonly at: number; readonly phrase: string }> {
    for (let at = 0; at < text.length; at++) {
      const isAfterColon = text.charAt(at - 2) === ':' || text.charAt(at - 1) === '='
      if (!isAfterColon && !this.#heads.has(text.slice(at, at + HEAD_CHARACTERS))) continue
      if (WORD_CHARACTER.test(text.charAt(at - 1))) continue
      const length = this.#lengthAt(text, at)
      if (length === 0) continue
      yield { at, phrase: text.slice(at, at + length) }
      at += length - 1
    }
  }

  #lengthAt(text: string, at: number): number {
    const rest = text.slice(at)
    const { common, nearest } = this.#nearestTo(rest)
    const following = rest.slice(common)
    const isCut = CUTS.some(([min, ending]) => common >= min && ending.test(following))
    if (isCut && this.#phrases.has(nearest)) return common
    // The known message may itself have been cut, so that its end is only in this text.
    const goesOn = common === nearest.length && !AFTER_ERROR.test(following)
    if (goesOn && common >= CUT_MESSAGE_MIN && this.#phrases.has(nearest)) return rest.length
    const isQuoted = (length: number): boolean => {
      const phrase = rest.slice(0, length)
      if (!this.#phrases.has(phrase)) return false
      if (phrase.split(' ', PLAIN_WORDS_MIN).length === PLAIN_WORDS_MIN)
        return !WORD_CHARACTER.test(rest.charAt(length))
      return BEFORE_ERROR.test(text.slice(0, at)) && AFTER_ERROR.test(rest.slice(length))
    }
    return this.#lengths.find((length) => length <= common && isQuoted(length)) ?? 0
  }

  /** The phrase that shares the longest start with a text is next to it in the sorted list. */
  #nearestTo(text: string): { readonly common: number; readonly nearest: string } {
    const sorted = this.#sorted
    let [low, high] = [0, sorted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((sorted[middle] as string) < text) low = middle + 1
      else high = middle
    }
    const [before, after] = [sorted[low - 1] ?? '', sorted[low] ?? '']
    const nearest = commonLength(before, text) >= commonLength(after, text) ? before : after
    return { nearest, common: commonLength(nearest, text) }
  }
}

/** A cause loses more than other errors, and measurements are keyed by fingerprints. */
export function variantsOf(message: string): string[] {
  const forms = [message, withoutValues(message), REDACTED.text(message)]
  const all = forms.flatMap((form) => [form, errorKind(form), errorFingerprint(form)])
  const masked = all.flatMap((text) => [text, maskCredentials(text)]).map((text) => text.trim())
  return [...new Set(masked)].filter((text) => WORD_CHARACTER.test(text))
}

function commonLength(a: string, b: string): number {
  let length = 0
  while (length < a.length && a[length] === b[length]) length++
  return length
}
