/** The rules that many options share. Other modules know them as `optionRules`. */
import type { OptionRule } from './option-rules.ts'

const isText = (value: unknown): value is string => typeof value === 'string' && value !== ''

/** Infinity is accepted and means that there is no limit. */
export const milliseconds: OptionRule = {
  holds: (value) => typeof value === 'number' && value >= 0,
  wanted: 'a number of milliseconds, 0 or more',
}
export const positiveMilliseconds: OptionRule = {
  holds: (value) => typeof value === 'number' && value > 0,
  wanted: 'a number of milliseconds above 0',
}
export const seconds: OptionRule = {
  holds: milliseconds.holds,
  wanted: 'a number of seconds, 0 or more',
}
/** The rule for durations that are sent on the wire, where JSON cannot represent Infinity. */
export const finiteSeconds: OptionRule = {
  holds: (value) => Number.isFinite(value) && (value as number) >= 0,
  wanted: seconds.wanted,
}
export const positiveSeconds: OptionRule = {
  holds: (value) => typeof value === 'number' && value > 0,
  wanted: 'a number of seconds above 0',
}
export const count: OptionRule = {
  holds: (value) => Number.isSafeInteger(value) && (value as number) >= 1,
  wanted: 'a whole number from 1',
}
export const amount: OptionRule = {
  holds: (value) => typeof value === 'number' && Number.isFinite(value),
  wanted: 'a number',
}
export const flag: OptionRule = {
  holds: (value) => typeof value === 'boolean',
  wanted: 'true or false',
}
export const text: OptionRule = { holds: isText, wanted: 'a non-empty string' }
export const anyText: OptionRule = {
  holds: (value) => typeof value === 'string',
  wanted: 'a string',
}
export const callback: OptionRule = {
  holds: (value) => typeof value === 'function',
  wanted: 'a function',
}
export const object: OptionRule = {
  holds: (value) => typeof value === 'object' && value !== null,
  wanted: 'an object',
}
/** A `Map` or a promise would pass for an empty object. Such built-in classes have a string tag. */
export const textsByName: OptionRule = {
  holds: (value) =>
    object.holds(value) &&
    !(Symbol.toStringTag in (value as object)) &&
    Object.values(value as object).every(isText),
  wanted: 'an object whose values are all non-empty strings',
  got: (value) => {
    const [name, wrong] = Object.entries(Object(value)).find(([, one]) => !isText(one)) ?? []
    if (name === undefined) return undefined
    if (typeof wrong === 'number') return `a number in '${name}'; convert it with String()`
    return `no text in '${name}'`
  },
}
export const anything: OptionRule = { holds: () => true, wanted: 'anything' }
export const list: OptionRule = { holds: (value) => Array.isArray(value), wanted: 'a list' }
export const texts: OptionRule = {
  holds: (value) => Array.isArray(value) && value.every(isText),
  wanted: 'a list of strings',
}
export const textOrTexts: OptionRule = {
  holds: (value) =>
    isText(value) || (Array.isArray(value) && value.length > 0 && value.every(isText)),
  wanted: 'a string, or a list of strings',
}
export const abortSignal: OptionRule = {
  holds: (value) =>
    typeof value === 'object' &&
    value !== null &&
    typeof (value as AbortSignal).aborted === 'boolean',
  wanted: 'an AbortSignal',
}
export const wordOf = (...words: readonly string[]): OptionRule => ({
  holds: (value) => words.includes(value as string),
  wanted: `one of ${words.join(', ')}`,
})
