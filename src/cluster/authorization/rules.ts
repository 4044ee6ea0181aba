/**
 * Reads namespace rules from a request or the settings, and reports what is wrong with them. A typo
 * must not expose what a rule was meant to hide, so anything unrecognized is reported as a problem
 * instead of being ignored.
 */
import { isObject } from '../../core/base/index.ts'
import { nearestName } from '../../core/telemetry/index.ts'
import {
  cutoverWindow,
  FrameError,
  memberNames,
  type NamespaceRule,
  namespaceRule,
} from '../../core/wire/index.ts'
import { RULES_MAX, ruleProblems, tooManyRules } from './policy.ts'

const RULE_MEMBERS = memberNames(namespaceRule)
const WINDOW_MEMBERS = memberNames(cutoverWindow)

/**
 * How many characters of an unknown member's name a problem quotes. The limit is needed because any
 * client can send names, and problems are stored.
 */
const NAME_CHARACTERS_SHOWN = 60

/** Parses and validates a list of rules. A single rule is treated as a list of one. */
export function readRules(given: unknown) {
  const elements = asList(given)
  const problems: string[] = []
  if (elements.length > RULES_MAX)
    return { rules: [], problems: [tooManyRules(elements.length)], given: elements.length }
  const read = elements.map((element, index) => {
    const at = `rules[${index}]`
    const windows = asList(membersOf(element).cutover_windows)
    problems.push(
      ...unknownMembers(element, at, RULE_MEMBERS),
      ...windows.flatMap((window, place) =>
        unknownMembers(window, `${at}.cutover_windows[${place}]`, WINDOW_MEMBERS),
      ),
    )
    return readRule(element, at, problems)
  })
  return {
    /** The rules that could be parsed. They can all be applied if `problems` is empty. */
    rules: read.filter((rule) => rule !== undefined),
    problems: [...problems, ...ruleProblems(read)],
    /** The number of rules given, including those that could not be parsed. */
    given: elements.length,
  }
}

function readRule(element: unknown, at: string, problems: string[]): NamespaceRule | undefined {
  const dropped: FrameError[] = []
  try {
    return namespaceRule.read(element, { text: '', now: 0, dropped }, 0)
  } catch (error) {
    if (!(error instanceof FrameError)) throw error
    dropped.push(error)
    return undefined
  } finally {
    problems.push(...dropped.map(({ what, where }) => `${at}${pathText(where)} ${what}`))
  }
}

function unknownMembers(value: unknown, at: string, known: readonly string[]): string[] {
  return Object.keys(membersOf(value))
    .filter((name) => !known.includes(name))
    .map((name) => {
      // Also suggest a name that starts with the given one. An abbreviation is too far off to count
      // as a typo, but its meaning is clear.
      const nearest =
        nearestName(name, known) ??
        (name.length > 2 ? known.find((one) => one.startsWith(name)) : undefined)
      return `${at}.${name.slice(0, NAME_CHARACTERS_SHOWN)} is unknown; ${nearest === undefined ? `choose from ${known.join(', ')}` : `did you mean ${nearest}?`}`
    })
}

function asList(value: unknown): readonly unknown[] {
  if (value === undefined || value === null) return []
  return Array.isArray(value) ? value : [value]
}

function membersOf(value: unknown): Readonly<Record<string, unknown>> {
  return isObject(value) ? value : {}
}

/** Formats a path such as `cutover_windows.1.starts_at` as `.cutover_windows[1].starts_at`. */
function pathText(where: string): string {
  if (where === '') return ''
  return where
    .split('.')
    .map((step) => (/^\d+$/.test(step) ? `[${step}]` : `.${step}`))
    .join('')
}
