/**
 * The kinds of values that a setting can have. A kind defines what is accepted, how it is
 * normalised, and how it appears in the documentation.
 *
 * Kinds are composed from smaller ones, as in `nullable(list(string()))` or `record(object({ ...
 * }))`. Values are never coerced, so the string `"8080"` is not a port. There are only two
 * conveniences: a single item is accepted where a list is expected, and null means "not given".
 */
import { isIP } from 'node:net'
import { type CamelCase, listedNames, looksLikeMilliseconds } from '../base/index.ts'
import { FilePathError, filePath } from '../files/index.ts'
import { addressRange } from '../transport/index.ts'
import { camelCase, keyIn, type Place, quote, snakeCase } from './report.ts'

export interface Kind<Value, Input = Value> {
  /**
   * The description for errors and documentation, including its article, such as `a string` or `an
   * integer from 0 to 65535`.
   */
  readonly name: string
  readonly unit?: string
  /** Whether null is a real value of this kind, rather than meaning "not given". */
  readonly nullable?: boolean
  /** Whether null is a mistake, rather than meaning "not given". */
  readonly refusesNull?: boolean
  /**
   * Whether the value is secret. A secret is never displayed, and errors do not quote it even if it
   * has the wrong type.
   */
  readonly secret?: boolean
  /**
   * Whether several values may be given. On the command line, this is done by repeating the option.
   */
  readonly repeatable?: boolean
  /** The accepted strings, if the kind is an enumeration. */
  readonly choices?: readonly string[]
  /** Whether the value is the path of a file or directory. */
  readonly isPath?: boolean
  /** Whether the value cannot be written in a file or a variable, like a function. */
  readonly isCodeOnly?: boolean
  /** Whether the value is an object whose keys are not all declared as `fields`. */
  readonly isOpenObject?: boolean
  /** The fields, if the value is an object or a collection of objects. */
  readonly fields?: Fields
  /**
   * Whether the value is a single object with these fields, rather than a list or a map of such
   * objects.
   */
  readonly isTable?: boolean
  /**
   * Validates and normalises a raw value. If it is invalid, this reports the problem to `place` and
   * returns undefined.
   */
  check(raw: unknown, place: Place): Value | undefined
  /**
   * Converts a value to its settings-file form for display, with secrets masked and keys in
   * snake_case. Returns undefined for a value that a file cannot hold.
   */
  show(value: Value): unknown
  /**
   * The value that means "not given", if the kind has one: null, false, an empty list or an empty
   * object.
   */
  readonly none?: Value
  /** A type-only marker for the input that code may pass. It is never set at runtime. */
  readonly accepts?: Input
}

/** The definition of one setting: its kind, default, help text and command-line option. */
export interface Setting<Value = unknown, Input = unknown, Required extends boolean = boolean> {
  readonly kind: Kind<Value, Input>
  /** The default value. It is undefined if and only if the field is required. */
  readonly default: Value | undefined
  readonly required: Required
  readonly help: string
  /**
   * The option of `mpreg server start` that sets it, such as `--port <number>` or `--monitoring`.
   */
  readonly flag?: string
  /** The default of that option, if it differs from the setting's own default. */
  readonly flagDefault?: string
}

// biome-ignore lint/suspicious/noExplicitAny: `unknown` would refuse every concrete setting, as values occur in both positions
export type AnySetting = Setting<any, any>
// biome-ignore lint/suspicious/noExplicitAny: as above
export type AnyKind = Kind<any, any>
export type Fields = Readonly<Record<string, AnySetting>>

/** The resolved values of a set of fields, with every key present. */
export type Resolved<F extends Fields> = {
  readonly [K in keyof F]: F[K] extends Setting<infer Value, infer _Input> ? Value : never
}

type RequiredKeys<F extends Fields> = {
  [K in keyof F]: F[K] extends Setting<infer _Value, infer _Input, true> ? K : never
}[keyof F]
type InputOf<S> = S extends Setting<infer _Value, infer Input> ? Input : never

/**
 * The input that code may pass for fields that all have defaults. Editors show each field's help
 * from its declaration.
 */
export type OptionalInput<F extends Fields> = {
  readonly [K in keyof F]?: InputOf<F[K]> | null | undefined
}

/** The input that code may pass for a set of fields, some of which may be required. */
export type Given<F extends Fields> = {
  readonly [K in Exclude<keyof F, RequiredKeys<F>>]?: InputOf<F[K]> | null | undefined
} & {
  readonly [K in RequiredKeys<F>]: InputOf<F[K]>
}

type InCamelCase<F extends Fields> = { readonly [K in keyof F as CamelCase<K>]: F[K] }

export function setting<Value, Input>(
  kind: Kind<Value, Input>,
  defaultValue: NoInfer<Value>,
  help: string,
  cli: { readonly flag?: string; readonly flagDefault?: string } = {},
): Setting<Value, Input, false> {
  return { kind, default: defaultValue, required: false, help, ...cli }
}

/**
 * Defines a setting whose default is its kind's empty value: null, false, an empty list or an empty
 * object.
 */
export function optional<Value, Input>(
  kind: Kind<Value, Input> & ([Value] extends [string | number] ? never : unknown),
  help: string,
  cli?: { readonly flag?: string },
): Setting<Value, Input, false> {
  return setting(kind, kind.none as NoInfer<Value>, help, cli)
}

/** Defines a field that has no default. An object that lacks the field is rejected. */
export function required<Value, Input>(
  kind: Kind<Value, Input>,
  help: string,
): Setting<Value, Input, true> {
  return { kind, default: undefined, required: true, help }
}

export function string(): Kind<string> {
  return {
    name: 'a string',
    check: (raw, place) => (typeof raw === 'string' ? raw : place.wrongType('a string', raw)),
    show: itself,
  }
}

/** A non-blank string, which is trimmed. */
export function text(): Kind<string> {
  return refine(string(), (value, place) => value.trim() || place.badValue('must not be blank'))
}

/**
 * The path of a file or directory, with `~` expanded to the user's home directory. In a settings
 * file, a relative path is resolved against that file's directory.
 */
export function path(): Kind<string> {
  const expanded = refine(text(), (value, place) => {
    try {
      return filePath(value)
    } catch (error) {
      if (error instanceof FilePathError) return place.badValue(error.message)
      throw error
    }
  })
  return { ...expanded, isPath: true }
}

/** A cluster id in a form that every node accepts. */
export function clusterId(): Kind<string> {
  return refine(text(), clusterIdOr)
}

/** A cluster id or an empty string. */
export function optionalClusterId(): Kind<string> {
  return refine(string(), (value, place) =>
    value.trim() === '' ? '' : clusterIdOr(value.trim(), place),
  )
}

function clusterIdOr(value: string, place: Place): string | undefined {
  if (!/\s/.test(value) && value.length <= ID_CHARACTERS_MAX) return value
  return place.badValue(
    `expected a cluster id: 1 to ${ID_CHARACTERS_MAX} characters without spaces, got ${quote(value)}`,
  )
}

/** The maximum length of a cluster id. Other nodes refuse longer ones. */
const ID_CHARACTERS_MAX = 512

/** A string that is never displayed, either in errors or in `/config`. */
export function secret(): Kind<string> {
  return {
    name: 'a string (secret)',
    secret: true,
    check(raw, place) {
      if (typeof raw !== 'string') return place.wrongType('a string', raw, true)
      return raw.trim() || place.badValue('must not be blank')
    },
    show: () => '***',
  }
}

/**
 * A secret that is sent in an `Authorization` header, and is therefore limited to the characters
 * that a header can carry.
 */
export function bearerToken(): Kind<string> {
  return refine(secret(), (token, place) =>
    fitsHeader(token) ? token : place.badValue(`${UNFIT}: use letters, digits and punctuation`),
  )
}

/**
 * Like `bearerToken`, for tokens that may also be sent in a URL. Characters that a header cannot
 * carry cause only a warning.
 */
export function urlToken(): Kind<string> {
  return refine(secret(), (token, place) => {
    if (!fitsHeader(token))
      place.warn(`${UNFIT}: clients send it in the URL, which proxies may log`)
    return token
  })
}

const UNFIT = 'has a space or a character that is not allowed in an Authorization header'

function fitsHeader(token: string): boolean {
  return /^[\u0021-\u007e\u00a1-\u00ff]+$/.test(token)
}

/** A hexadecimal string that encodes exactly `bytes` bytes, normalised to lower case. */
export function hex(bytes: number, kind: Kind<string> = string()): Kind<string> {
  const pattern = new RegExp(`^[0-9a-f]{${bytes * 2}}$`)
  const name = `${bytes * 2} hexadecimal digits`
  return refine({ ...kind, name }, (value, place) => {
    const lower = value.trim().toLowerCase()
    return pattern.test(lower) ? lower : place.badValue(`expected ${name}`)
  })
}

export function boolean(): Kind<boolean> {
  return {
    name: 'a boolean',
    none: false,
    check: (raw, place) => (typeof raw === 'boolean' ? raw : place.wrongType('a boolean', raw)),
    show: itself,
  }
}

interface Range {
  readonly min?: number
  /** Exclusive lower bound. */
  readonly above?: number
  readonly max?: number
}

export function integer(range: Range = {}, unit?: string): Kind<number> {
  return numeric(`an integer${describeRange(range)}`, Number.isSafeInteger, range, unit)
}

export function number(range: Range = {}, unit?: string): Kind<number> {
  return numeric(`a number${describeRange(range)}`, Number.isFinite, range, unit)
}

export function seconds(range: Range = {}): Kind<number> {
  return number(range, 'seconds')
}

/**
 * A timestamp in Unix seconds, the unit that nodes exchange. A value that looks like milliseconds
 * is rejected.
 */
export function unixSeconds(range: Range = {}): Kind<number> {
  return refine(number(range, 'Unix seconds'), (value, place) => {
    if (!looksLikeMilliseconds(value)) return value
    return place.badValue(
      `expected Unix seconds, got ${value}, which seems to be milliseconds: write ${Math.floor(value / 1000)}`,
    )
  })
}

export function bytes(range: Range = { min: 1 }): Kind<number> {
  return integer(range, 'bytes')
}

/** A TCP or UDP port. Both 0 and null mean any free port. */
export function port(): Kind<number | null> {
  return nullable(refine(integer({ min: 0, max: 65535 }), (value) => (value === 0 ? null : value)))
}

function numeric(
  name: string,
  isOne: (raw: number) => boolean,
  range: Range,
  unit?: string,
): Kind<number> {
  return {
    name,
    ...(unit === undefined ? {} : { unit }),
    check(raw, place) {
      if (typeof raw !== 'number' || !isOne(raw)) return place.wrongType(name, raw)
      const inRange =
        raw >= (range.min ?? Number.NEGATIVE_INFINITY) &&
        raw > (range.above ?? Number.NEGATIVE_INFINITY) &&
        raw <= (range.max ?? Number.POSITIVE_INFINITY)
      return inRange ? raw : place.badValue(`expected ${name}, got ${raw}`)
    },
    show: itself,
  }
}

function describeRange({ min, above, max }: Range): string {
  if (min !== undefined && max !== undefined) return ` from ${min} to ${max}`
  if (min !== undefined) return ` of at least ${min}`
  return above === undefined ? '' : ` above ${above}`
}

/**
 * One of the given strings, matched exactly. With `anyCase`, case and surrounding whitespace are
 * ignored.
 */
export function oneOf<const Choice extends string>(
  choices: readonly Choice[],
  { anyCase = false } = {},
): Kind<Choice> {
  const name = choices.map((choice) => `"${choice}"`).join(', ')
  return {
    name: `one of ${name}`,
    choices,
    check(raw, place) {
      if (typeof raw !== 'string') return place.wrongType(`one of ${name}`, raw)
      const found = choices.find((choice) =>
        anyCase ? choice.toLowerCase() === raw.trim().toLowerCase() : choice === raw,
      )
      return found ?? place.badValue(`expected one of ${name}, got ${quote(raw)}`)
    },
    show: itself,
  }
}

/**
 * A URL of the form `scheme://host:port` with one of the given schemes. The user name, password and
 * query are masked on display.
 */
export function url(...schemes: readonly string[]): Kind<string> {
  const name = `a URL (${schemes.join(', ')})`
  const show = (value: string): string =>
    value.replace(/\?.*$/s, '?***').replace(/^([\w+]+:\/\/)[^/]*@/, '$1***@')
  return refine({ ...string(), name, show }, (value, place) => {
    const parsed = URL.parse(value.trim())
    if (
      parsed === null ||
      parsed.hostname === '' ||
      !schemes.includes(parsed.protocol.slice(0, -1))
    ) {
      return place.badValue(
        `expected a URL such as ${schemes[0]}://host:9000 (${schemes.join(', ')}), got ${quote(value)}`,
      )
    }
    return value.trim()
  })
}

/**
 * A URL that is safe to log. Its query is masked, and a user name or password in it is an error
 * that says where to put the credentials instead.
 */
export function openUrl(insteadOfPassword: string, ...schemes: readonly string[]): Kind<string> {
  return refine(url(...schemes), (value, place) => {
    const { password, username } = new URL(value)
    if (username === '' && password === '') return value
    return place.badValue(
      `has a user name or password in it, which would be logged; ${insteadOfPassword}`,
    )
  })
}

/** A host name or IP address without scheme or port. */
export function host(): Kind<string> {
  return refine(text(), (value, place) => {
    if (isIP(value) !== 0 || /^[A-Za-z0-9_.-]+$/.test(value)) return value
    return place.badValue(`expected a host name or an IP address, got ${quote(value)}`)
  })
}

/** An IP address, or a range in CIDR notation. */
export function addressOrRange(): Kind<string> {
  const name = 'an IP address or a CIDR range'
  return refine({ ...text(), name }, (value, place) =>
    addressRange(value) === undefined
      ? place.badValue(`expected ${name} such as 10.0.0.0/8, got ${quote(value)}`)
      : value,
  )
}

/** A host name, a pattern such as `*.example.org`, an IP address, or a range in CIDR notation. */
export function hostPattern(): Kind<string> {
  const name = 'a host name, an IP address or a CIDR range'
  return refine({ ...text(), name }, (value, place) =>
    addressRange(value) !== undefined || /^(?:\*\.)?[\w-][\w.-]*$/.test(value)
      ? value
      : place.badValue(`expected ${name}, without a scheme or a port, got ${quote(value)}`),
  )
}

/** Extends a kind so that `null` is a real value, rather than meaning "not given". */
export function nullable<Value, Input>(kind: Kind<Value, Input>): Kind<Value | null, Input | null> {
  return {
    ...(kind as Kind<Value | null, Input | null>),
    nullable: true,
    none: null,
    check: (raw, place) => (raw === null ? null : kind.check(raw, place)),
    show: (value) => (value === null ? null : kind.show(value)),
  }
}

/**
 * A list of items of one kind. A single item is accepted as a list of one, and a comma-separated
 * string as several items. Duplicates are removed.
 */
export function list<Value, Input>(
  item: Kind<Value, Input>,
): Kind<readonly Value[], Input | readonly Input[]> {
  return {
    name: `a list (${item.name} each)`,
    repeatable: true,
    none: [],
    ...(item.secret === true && { secret: true }),
    ...(item.choices === undefined ? {} : { choices: item.choices }),
    ...(item.fields === undefined ? {} : { fields: item.fields }),
    check(raw, place) {
      const alone = !Array.isArray(raw)
      const given: readonly unknown[] =
        typeof raw === 'string' && item.fields === undefined ? listedNames(raw) : [raw].flat()
      const values = given.map((one, index) => item.check(one, alone ? place : place.item(index)))
      if (!alone && item.fields === undefined)
        for (const [index, one] of given.entries()) warnOfComma(one, place.item(index))
      const valid = values.filter((value) => value !== undefined)
      return valid.length === values.length ? [...new Set(valid)] : undefined
    },
    show: (values) => values.map((value) => item.show(value)),
  }
}

function warnOfComma(item: unknown, place: Place): void {
  if (typeof item === 'string' && item.includes(','))
    place.warn(`${quote(item)} is one item; to give several, quote each one separately`)
}

/** A map from names that the operator chooses to values of one kind. */
export function record<Value, Input>(
  value: Kind<Value, Input>,
): Kind<Readonly<Record<string, Value>>, Readonly<Record<string, Input>>> {
  const name = `an object (under each name ${value.name})`
  const secret = value.secret === true
  return {
    name,
    isOpenObject: true,
    none: {},
    ...(secret && { secret }),
    ...(value.fields === undefined ? {} : { fields: value.fields }),
    check(raw, place) {
      if (!isObject(raw)) return place.wrongType(name, raw, secret)
      const entries = Object.entries(raw).map(
        ([key, one]) => [key, value.check(one, place.field(key))] as const,
      )
      const valid = entries.filter(
        (entry): entry is readonly [string, Value] => entry[1] !== undefined,
      )
      return valid.length === entries.length ? Object.fromEntries(valid) : undefined
    },
    show: (values) =>
      Object.fromEntries(Object.entries(values).map(([key, one]) => [key, value.show(one)])),
  }
}

/**
 * An object with named fields, written in camelCase in code and in snake_case in a file. For wire
 * records, code may also use the snake_case names of the wire format.
 */
export function object<const F extends Fields>(
  fields: F,
): Kind<Resolved<F>, Given<F> | Given<InCamelCase<F>>> {
  const secret = Object.values(fields).some(({ kind }) => kind.secret === true)
  return {
    name: 'an object',
    ...(secret && { secret }),
    fields,
    isTable: true,
    check(raw, place) {
      if (!isObject(raw)) return place.wrongType('an object', raw, secret)
      return checkFields(fields, raw, place)
    },
    show: (value) => showFields(fields, value),
  }
}

/** A function. It can be given only in code, not in a file. */
export function callback<Callback extends (...args: never[]) => unknown>(): Kind<Callback> {
  return {
    name: 'a function (in code only)',
    isCodeOnly: true,
    check: (raw, place) =>
      typeof raw === 'function' ? (raw as Callback) : codeOnly(place, 'a function', raw),
    show: () => undefined,
  }
}

/** An object that has the given method. It can be given only in code, not in a file. */
export function plugin<Plugin extends object>(method: keyof Plugin & string): Kind<Plugin> {
  const name = `an object with the method ${method}`
  return {
    name: `${name} (in code only)`,
    isCodeOnly: true,
    check(raw, place) {
      const fits = isObject(raw) && typeof raw[method] === 'function'
      return fits ? (raw as Plugin) : codeOnly(place, name, raw)
    },
    show: () => undefined,
  }
}

function codeOnly(place: Place, expected: string, raw: unknown): undefined {
  if (place.style === 'code') return place.wrongType(expected, raw)
  return place.problem('settings_code_only', 'can only be given in code, not in a file')
}

/**
 * Derives a kind that passes each valid value through `change`. To reject a value, `change` reports
 * a problem and returns undefined.
 */
export function refine<Value, Input, Refined = Value>(
  kind: Kind<Value, Input>,
  change: (value: Value, place: Place) => Refined | undefined,
): Kind<Refined, Input> {
  return {
    ...(kind as unknown as Kind<Refined, Input>),
    check(raw, place) {
      const value = kind.check(raw, place)
      return value === undefined ? undefined : change(value, place)
    },
  }
}

/** Validates all fields and reports every problem. Returns undefined if there was any. */
export function checkFields<F extends Fields>(
  fields: F,
  raw: Readonly<Record<string, unknown>>,
  place: Place,
): Resolved<F> | undefined {
  const problemsBefore = place.problems.length
  const known = new Map(Object.keys(fields).map((key) => [keyIn(place, key), key]))
  const inCode =
    place.style === 'code'
      ? new Map([...known.keys()].map((key) => [camelCase(key), key]))
      : undefined
  const given = new Map<string, { readonly value: unknown; readonly at: Place }>()
  for (const key of Object.keys(raw)) {
    if (raw[key] === undefined) continue
    const written = known.has(key) ? key : inCode?.get(key)
    if (written === undefined)
      place.unknownKey(key, [...known.keys()], optionNamed(fields, key, place))
    else if (given.has(written)) place.field(key).badValue(`is given twice, also as "${written}"`)
    else given.set(written, { value: raw[key], at: place.field(key) })
  }
  const values = [...known].map(([written, key]) => {
    const { at = place.field(written), value } = given.get(written) ?? {}
    return [key, checkField(fields[key] as AnySetting, value, at)]
  })
  return place.problems.length > problemsBefore
    ? undefined
    : (Object.fromEntries(values) as Resolved<F>)
}

/**
 * Finds the setting whose command-line option matches `key`, such as `enableDefaultCache` for
 * `--enable-cache`.
 */
function optionNamed(fields: Fields, key: string, place: Place): string | undefined {
  const option = `--${snakeCase(key).replaceAll('_', '-')}`
  for (const [name, { flag, kind }] of Object.entries(fields)) {
    const written = keyIn(place, name)
    if (flag?.split(' ', 1)[0] === option) return written
    const within = kind.fields && optionNamed(kind.fields, key, place)
    if (within !== undefined) return `${written}.${within}`
  }
  return undefined
}

function checkField(field: AnySetting, given: unknown, place: Place): unknown {
  if (given !== undefined && (given !== null || field.kind.nullable || field.kind.refusesNull))
    return field.kind.check(given, place)
  return field.required
    ? place.problem('settings_missing_key', `is required: ${field.kind.name}`)
    : field.default
}

export function showFields<F extends Fields>(
  fields: F,
  value: Resolved<F>,
): Record<string, unknown> {
  const shown = Object.entries(fields).map(
    ([key, field]) => [snakeCase(key), field.kind.show(value[key])] as const,
  )
  return Object.fromEntries(shown.filter((entry) => entry[1] !== undefined))
}

export function isObject(raw: unknown): raw is Record<string, unknown> {
  return typeof raw === 'object' && raw !== null && !Array.isArray(raw) && !(raw instanceof Date)
}

function itself(value: unknown): unknown {
  return value
}

/** Returns the value that an object has if none of its fields is given. */
export function defaultsOf<Value, Input>(kind: Kind<Value, Input>): Value {
  return Object.fromEntries(
    Object.entries(kind.fields ?? {}).map(([key, field]) => [key, field.default]),
  ) as Value
}
