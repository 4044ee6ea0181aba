/** The two ways in which a contract's values travel: as plain JSON, or as rich values. */
import { encodeJson, parseJson } from '../../wire/browser.ts'
import { afterRoundTrip, fromTagged, toTagged } from './rich-values.ts'

export interface ValueForm {
  /** Prepares a value for `encodeJson`. */
  readonly encode: (value: unknown) => unknown
  /** Restores a value from parsed JSON. */
  readonly decode: (json: unknown) => unknown
  /** Returns the value as its receiver will get it, which is what a schema has to accept. */
  readonly asReceived: (value: unknown) => unknown
}

export const PLAIN_JSON: ValueForm = {
  encode: (value) => value,
  decode: (json) => json,
  asReceived: (value) => parseJson(encodeJson(value)),
}

export const RICH_VALUES: ValueForm = {
  encode: (value) => toTagged(value),
  decode: fromTagged,
  asReceived: afterRoundTrip,
}
