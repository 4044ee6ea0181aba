/**
 * The dependency graph of a request: which commands refer to which, in which levels they run, and
 * how references are replaced by results.
 *
 * A reference is a string anywhere in `args` or `kwargs` (in array elements and object values, but
 * never in keys) that equals another command's name, or starts with that name and a dot. Names may
 * contain dots, so if several names match, the longest one wins. A command's own name is an
 * ordinary string.
 */
import {
  type Command,
  encodeJson,
  isLossy,
  memberStarts,
  RawJson,
  replaceStrings,
  sliceAt,
  valueText,
} from '../../wire/index.ts'

/** Thrown if commands refer to each other in a cycle. No command has run. */
class CycleError extends Error {
  override readonly name = 'CycleError'
  readonly code = 'command_cycle'
}

/** Indexes commands by name. If several have the same name, the last one wins. */
export function commandsByName(cmds: readonly Command[]): Map<string, Command> {
  const byName = new Map<string, Command>()
  for (const cmd of cmds) byName.set(cmd.name, cmd)
  return byName
}

/** Returns the name of the command that a string refers to, if any. */
export type ReferredCommand = (text: string) => string | undefined

export function referredCommands(names: Iterable<string>): ReferredCommand {
  const known = new Set(names)
  const lengths = new Set<number>()
  for (const name of known) if (name.includes('.')) lengths.add(name.length)
  /**
   * The lengths of the names that contain dots, longest first. Most requests have no such names.
   */
  const dotted = [...lengths].sort((a, b) => b - a)
  return (text) => {
    if (known.has(text)) return text
    for (const length of dotted) {
      if (text[length] !== '.') continue
      const name = text.slice(0, length)
      if (known.has(name)) return name
    }
    const dot = text.indexOf('.')
    if (dot < 0) return undefined
    const base = text.slice(0, dot)
    return known.has(base) ? base : undefined
  }
}

/**
 * Groups commands into levels, in execution order. Each command is one level above the highest
 * command that it refers to (Kahn's algorithm, one level at a time).
 * @throws {CycleError} If the references form a cycle. The message names the commands of one cycle.
 */
export function levelsOf(
  byName: ReadonlyMap<string, Command>,
  referredBy: ReferredCommand = referredCommands(byName.keys()),
): Command[][] {
  const waitsFor = new Map<string, Set<string>>()
  const dependents = new Map<string, Command[]>()
  for (const cmd of byName.values()) {
    const needed = referencesOf(cmd, referredBy)
    waitsFor.set(cmd.name, needed)
    for (const other of needed) {
      const list = dependents.get(other)
      if (list === undefined) dependents.set(other, [cmd])
      else list.push(cmd)
    }
  }
  const levels: Command[][] = []
  const order = new Map([...byName.keys()].map((name, index) => [name, index]))
  let level = [...byName.values()].filter(({ name }) => waitsFor.get(name)?.size === 0)
  while (level.length > 0) {
    levels.push(level)
    const next: Command[] = []
    for (const { name } of level) {
      waitsFor.delete(name)
      for (const dependent of dependents.get(name) ?? []) {
        const needed = waitsFor.get(dependent.name)
        if (needed?.delete(name) && needed.size === 0) next.push(dependent)
      }
    }
    level = next.sort((a, b) => (order.get(a.name) ?? 0) - (order.get(b.name) ?? 0))
  }
  if (waitsFor.size > 0)
    throw new CycleError(
      `commands refer to each other in a cycle: ${cycleIn(waitsFor).join(' -> ')}`,
    )
  return levels
}

/** Returns the names of the commands whose results a command uses. */
export function referencesOf(cmd: Command, referredBy: ReferredCommand): Set<string> {
  const names = new Set<string>()
  collectReferences(cmd.args, referredBy, names)
  for (const key in cmd.kwargs) collectReferences(cmd.kwargs[key], referredBy, names)
  names.delete(cmd.name)
  return names
}

function collectReferences(value: unknown, referredBy: ReferredCommand, into: Set<string>): void {
  if (typeof value === 'string') {
    const name = referredBy(value)
    if (name !== undefined) into.add(name)
  } else if (value instanceof RawJson) {
    replaceStrings(value.text, (text) => {
      collectReferences(text, referredBy, into)
      return undefined
    })
  } else if (Array.isArray(value)) {
    for (const member of value) collectReferences(member, referredBy, into)
  } else if (typeof value === 'object' && value !== null) {
    for (const member of Object.values(value)) collectReferences(member, referredBy, into)
  }
}

/**
 * Finds a cycle by following references from any command that could not be scheduled. Each such
 * command refers to another one, so the walk must come back to a command that it has visited.
 */
function cycleIn(waitsFor: ReadonlyMap<string, ReadonlySet<string>>): string[] {
  const path: string[] = []
  let at = waitsFor.keys().next().value as string
  while (!path.includes(at)) {
    path.push(at)
    at = waitsFor.get(at)?.values().next().value as string
  }
  return [...path.slice(path.indexOf(at)), at]
}

/**
 * Returns the value with every reference replaced by the result that it names. Results are stored
 * as JSON text, so each consumer gets its own copy, and literals such as `1.0` are preserved
 * exactly.
 */
export function substitute(value: unknown, resolve: Resolve): unknown {
  if (typeof value === 'string') {
    const text = resolve(value)
    return text === undefined ? value : valueFrom(text)
  }
  if (value instanceof RawJson) return new RawJson(replaceStrings(value.text, resolve))
  if (Array.isArray(value)) return value.map((member) => substitute(member, resolve))
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(
      Object.entries(value).map(([key, member]) => [key, substitute(member, resolve)]),
    )
  }
  return value
}

/**
 * Returns the JSON text of the result that a string refers to, or undefined if the string is not a
 * reference.
 */
export type Resolve = (text: string) => string | undefined

export interface ResolverDeps {
  readonly referredBy: ReferredCommand
  /** The JSON text of the finished results, keyed by command name. */
  readonly results: ReadonlyMap<string, string>
  /** Called if the path of a reference matches no field. The string is then left unchanged. */
  readonly unresolved: (reference: string) => void
  /** Called with the size of every inserted text. It throws when the size limit is exceeded. */
  readonly spend: (characters: number) => void
}

/**
 * Creates the resolver for the references of one request. A result whose members are used is
 * scanned only once, however many references use them.
 */
export function createResolver({ referredBy, results, spend, unresolved }: ResolverDeps): Resolve {
  const membersOf = new Map<string, ReadonlyMap<string, number>>()

  function members(name: string, text: string): ReadonlyMap<string, number> {
    let known = membersOf.get(name)
    if (known === undefined) {
      known = text.startsWith('{') ? memberStarts(text, 0) : new Map()
      membersOf.set(name, known)
    }
    return known
  }

  function field(name: string, text: string, path: readonly string[]): string | undefined {
    const start = members(name, text).get(path[0] as string)
    if (start === undefined) return undefined
    const first = valueText(text, start)
    return path.length === 1 ? first : sliceAt(first, path.slice(1))
  }

  return (text) => {
    const name = referredBy(text)
    const whole = name === undefined ? undefined : results.get(name)
    if (name === undefined || whole === undefined) return undefined
    const found =
      name.length === text.length
        ? whole
        : field(name, whole, text.slice(name.length + 1).split('.'))
    if (found === undefined) unresolved(text)
    else spend(found.length)
    return found
  }
}

/** Results longer than this are passed on as raw JSON, without being parsed. */
const PARSED_CHARACTERS_MAX = 64 * 1024

function valueFrom(text: string): unknown {
  return text.length > PARSED_CHARACTERS_MAX || isLossy(text)
    ? new RawJson(text)
    : (JSON.parse(text) as unknown)
}

/**
 * Converts a value that contains `RawJson` members, such as an array after substitution, into a
 * single `RawJson`.
 */
export function carriedWhole(value: unknown): unknown {
  return typeof value === 'object' &&
    value !== null &&
    !(value instanceof RawJson) &&
    holdsRaw(value)
    ? new RawJson(encodeJson(value))
    : value
}

function holdsRaw(value: object): boolean {
  return Object.values(value).some(
    (member) =>
      member instanceof RawJson ||
      (typeof member === 'object' && member !== null && holdsRaw(member)),
  )
}
