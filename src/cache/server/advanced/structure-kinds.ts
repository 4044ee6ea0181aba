/** The kinds of data structures: how each is stored, and what its operations return. */
import { compareCodePoints, encodeJson, RawJson } from '../../../core/wire/index.ts'
import { CacheInputError } from '../errors.ts'
import {
  arrayOf,
  elementsOf,
  identityOf,
  kindOf,
  membersOf,
  numberIn,
  objectOf,
  sumText,
} from './json-parts.ts'
import type { Operands } from './operands.ts'

/** The result of an operation, and whether it changed the structure. */
export interface Done {
  readonly value: unknown
  readonly isChanged?: true
  readonly failure?: string
}

type Operations<S> = Readonly<Record<string, (structure: S, operands: Operands) => Done>>

export interface StructureKind<S = unknown> {
  /**
   * Parses a stored value into the structure.
   * @param text The JSON text of the stored value.
   * @throws {CacheInputError} If the value is of another kind.
   */
  read(text: string): S
  readonly empty: string
  write(structure: S): RawJson
  size(structure: S): number
  readonly operations: Operations<S>
}

const answer = (value: unknown): Done => ({ value })
const changed = (value: unknown): Done => ({ value, isChanged: true })
const failed = (failure: string): Done => ({ value: null, failure })
const json = (text: string): RawJson => new RawJson(text)

const NOT_FOUND = failed('Member not found')
const NO_KEY = failed('Key not found')

function stored(text: string, wanted: 'an array' | 'an object'): string {
  const kind = kindOf(text)
  if (kind === wanted) return text
  throw new CacheInputError(`the entry is ${kind}, and this operation needs ${wanted}`)
}

const ARRAY_OPERATIONS: Operations<unknown[]> = {
  size: (members) => answer(members.length),
  clear(members) {
    members.length = 0
    return changed(true)
  },
}

/** Defines a kind of structure that is stored as a JSON array of its members. */
function arrayBackedKind(operations: Operations<string[]>): StructureKind<string[]> {
  return {
    read: (text) => elementsOf(stored(text, 'an array')),
    empty: '[]',
    write: arrayOf,
    size: (members) => members.length,
    operations: { ...ARRAY_OPERATIONS, ...operations },
  }
}

function indexOfMember(members: readonly string[], member: string): number {
  const identity = identityOf(member)
  return members.findIndex((other) => other === member || identityOf(other) === identity)
}

function addAll(members: string[], more: readonly string[]): void {
  for (const member of more) members.push(member)
}

/** Removes duplicate members. The result is keyed by each member's canonical form. */
function distinct(members: readonly string[]): Map<string, string> {
  return new Map(members.map((member) => [identityOf(member), member]))
}

const set = arrayBackedKind({
  add(members, { values }) {
    const known = distinct(members)
    const fresh = [...distinct(values)]
      .filter(([identity]) => !known.has(identity))
      .map(([, member]) => member)
    addAll(members, fresh)
    return fresh.length === 0 ? answer(true) : changed(true)
  },
  remove(members, { values }) {
    const gone = distinct(values)
    const left = members.filter((member) => !gone.has(identityOf(member)))
    if (left.length === members.length) return NOT_FOUND
    members.length = 0
    addAll(members, left)
    return changed(true)
  },
  contains(members, { values }) {
    const known = distinct(members)
    return answer(values.length > 0 && values.every((member) => known.has(identityOf(member))))
  },
  members: (members) => answer(arrayOf(members)),
  union: (members, { others }) =>
    answer(arrayOf([...distinct([...members, ...others.flat()]).values()])),
  intersection(members, { others }) {
    const sets = others.map(distinct)
    return answer(
      arrayOf(members.filter((member) => sets.every((other) => other.has(identityOf(member))))),
    )
  },
  difference(members, { others }) {
    const sets = others.map(distinct)
    return answer(
      arrayOf(members.filter((member) => !sets.some((other) => other.has(identityOf(member))))),
    )
  },
})

/**
 * Removes one element and returns it.
 * @param place The element's index. A negative index counts from the end.
 */
function removeAt(elements: string[], place: number, whenEmpty: string): Done {
  if (elements.length === 0) return failed(whenEmpty)
  const element = elements.at(place)
  if (element === undefined) return failed('Invalid index')
  elements.splice(place, 1)
  return changed(json(element))
}

function peekAt(elements: readonly string[], place: number, whenEmpty: string): Done {
  const element = elements.at(place)
  return element === undefined ? failed(whenEmpty) : answer(json(element))
}

function appended(elements: string[], { value, values }: Operands): Done {
  addAll(elements, values.length > 1 ? values : [value])
  return changed(elements.length - 1)
}

const slice = (elements: string[], { end, start }: Operands): Done =>
  answer(arrayOf(elements.slice(start, end)))
const EMPTY_LIST = 'Cannot pop from empty list'

const list = arrayBackedKind({
  append: appended,
  prepend(elements, { values }) {
    const after = elements.splice(0)
    addAll(elements, values)
    addAll(elements, after)
    return changed(0)
  },
  insert(elements, { index, value }) {
    const place = index ?? 0
    elements.splice(place, 0, value)
    return changed(place)
  },
  remove(elements, { value }) {
    const place = indexOfMember(elements, value)
    if (place < 0) return answer(false)
    elements.splice(place, 1)
    return changed(true)
  },
  pop: (elements, { index }) => removeAt(elements, index ?? -1, EMPTY_LIST),
  pop_front: (elements) => removeAt(elements, 0, EMPTY_LIST),
  pop_back: (elements) => removeAt(elements, -1, EMPTY_LIST),
  get: (elements, { index }) =>
    index === null || index < 0
      ? failed('Invalid index')
      : peekAt(elements, index, 'Invalid index'),
  slice,
  get_range: slice,
  length: (elements) => answer(elements.length),
})

const queue = arrayBackedKind({
  enqueue: appended,
  dequeue: (elements) => removeAt(elements, 0, 'Queue is empty'),
  peek: (elements) => peekAt(elements, 0, 'Queue is empty'),
})

const stack = arrayBackedKind({
  push: appended,
  pop: (elements) => removeAt(elements, -1, 'Stack is empty'),
  peek: (elements) => peekAt(elements, -1, 'Stack is empty'),
})

type Fields = Map<string, string>

/**
 * Changes a field. A dotted path addresses a nested object, unless a field with exactly that name
 * exists.
 */
function setPath(fields: Fields, path: string, change: (old: string | undefined) => string): void {
  const dot = fields.has(path) ? -1 : path.indexOf('.')
  if (dot < 0) {
    fields.set(path, change(fields.get(path)))
    return
  }
  const head = path.slice(0, dot)
  const inner = membersOf(stored(fields.get(head) ?? '{}', 'an object'))
  setPath(inner, path.slice(dot + 1), change)
  fields.set(head, objectOf(inner).text)
}

function added(old: string | undefined, by: number): string {
  const sum = numberIn(old ?? '0') === undefined ? undefined : sumText(old ?? '0', by)
  if (sum === undefined) throw new CacheInputError('only a number can be incremented')
  return sum
}

/**
 * Returns the new value of a field. An update of the form `{"operation":"increment","value":2}`
 * increments the old value instead of replacing it.
 */
function updated(old: string | undefined, update: string): string {
  const members = kindOf(update) === 'an object' ? membersOf(update) : undefined
  if (members?.size !== 2 || members.get('operation') !== '"increment"') return update
  return added(old, Number(numberIn(members.get('value') ?? '1')))
}

const map: StructureKind<Fields> = {
  read: (text) => membersOf(stored(text, 'an object')),
  empty: '{}',
  write: objectOf,
  size: (fields) => fields.size,
  operations: {
    set(fields, operands) {
      const { field, updates } = operands
      const text = updates.get(field) ?? operands.value
      fields.set(field, text)
      return changed(json(text))
    },
    get(fields, { field }) {
      const text = fields.get(field)
      return text === undefined ? NO_KEY : answer(json(text))
    },
    delete(fields, { field }) {
      const text = fields.get(field)
      if (text === undefined) return NO_KEY
      fields.delete(field)
      return changed(json(text))
    },
    contains: (fields, { field }) => answer(fields.has(field)),
    keys: (fields) => answer([...fields.keys()]),
    values: (fields) => answer(arrayOf([...fields.values()])),
    items: (fields) =>
      answer(arrayOf(Array.from(fields, ([field, text]) => `[${encodeJson(field)},${text}]`))),
    size: (fields) => answer(fields.size),
    clear(fields) {
      fields.clear()
      return changed(true)
    },
    set_field(fields, { updates }) {
      for (const [path, update] of updates) setPath(fields, path, (old) => updated(old, update))
      return updates.size === 0 ? answer(0) : changed(updates.size)
    },
    get_fields: (fields, { fields: wanted }) =>
      answer(
        objectOf(
          wanted.flatMap((field) =>
            fields.has(field) ? [[field, fields.get(field) as string] as const] : [],
          ),
        ),
      ),
    remove_fields(fields, { fields: unwanted }) {
      const removed = unwanted.filter((field) => fields.delete(field)).length
      return removed === 0 ? answer(0) : changed(removed)
    },
    /** Increments one or more fields, and returns the new value of the last one. */
    increment_field(fields, { field, updates, values }) {
      let last = ''
      const steps = updates.size > 0 ? updates : new Map([[field, values[0] ?? '1']])
      for (const [path, by] of steps) {
        setPath(fields, path, (old) => {
          last = added(old, Number(numberIn(by)))
          return last
        })
      }
      return changed(json(last))
    },
  },
}

interface Counter {
  text: string
}

function counted(counter: Counter, by: number): Done {
  counter.text = added(counter.text, by)
  return changed(json(counter.text))
}

function setTo(counter: Counter, value: number): Done {
  counter.text = encodeJson(value)
  return changed(value)
}

const counter: StructureKind<Counter> = {
  read(text) {
    if (numberIn(text) !== undefined) return { text }
    throw new CacheInputError(`the entry is ${kindOf(text)}, and a counter needs a number`)
  },
  empty: '0',
  write: ({ text }) => json(text),
  size: () => 1,
  operations: {
    increment: (state, { amount }) => counted(state, amount),
    decrement: (state, { amount }) => counted(state, -amount),
    set: (state, { amount, index, values }) =>
      setTo(state, index === null && values.length === 0 ? 0 : amount),
    get: ({ text }) => answer(json(text)),
    reset: (state) => setTo(state, 0),
  },
}

interface Scored {
  readonly member: string
  readonly score: number
}

/** Compares by score, then by member. */
function inOrder(a: Scored, b: Scored): number {
  return a.score - b.score || compareCodePoints(identityOf(a.member), identityOf(b.member))
}

function put(ranking: Scored[], more: readonly Scored[]): Done {
  if (more.length === 0) throw new CacheInputError('the operation needs members in scored_values')
  const entries = new Map([...ranking, ...more].map((entry) => [identityOf(entry.member), entry]))
  ranking.length = 0
  for (const entry of entries.values()) ranking.push(entry)
  ranking.sort(inOrder)
  return changed(true)
}

function found(
  ranking: readonly Scored[],
  member: string,
  value: (entry: Scored, rank: number) => unknown,
): Done {
  const rank = indexOfMember(
    ranking.map((entry) => entry.member),
    member,
  )
  const entry = ranking[rank]
  return entry === undefined ? NOT_FOUND : answer(value(entry, rank))
}

const withScores = (ranking: readonly Scored[]): Done =>
  answer(ranking.map(({ member, score }) => ({ value: json(member), score })))
const scoreOf = (ranking: Scored[], { value }: Operands): Done =>
  found(ranking, value, ({ score }) => score)
const TOP = 10

const sortedSet: StructureKind<Scored[]> = {
  read: (text) =>
    elementsOf(stored(text, 'an array')).map((pair) => {
      const [score = '', member] = kindOf(pair) === 'an array' ? elementsOf(pair) : []
      if (member === undefined)
        throw new CacheInputError('the entry is an array, and this operation needs a sorted set')
      return { member, score: Number(score) }
    }),
  empty: '[]',
  write: (ranking) =>
    arrayOf(ranking.map(({ member, score }) => `[${encodeJson(score)},${member}]`)),
  size: (ranking) => ranking.length,
  operations: {
    ...ARRAY_OPERATIONS,
    add: (ranking, { index, scored, values }) =>
      put(
        ranking,
        scored.length > 0 ? scored : values.map((member) => ({ member, score: index ?? 0 })),
      ),
    add_scored: (ranking, { scored }) => put(ranking, scored),
    remove(ranking, { value }) {
      const place = indexOfMember(
        ranking.map(({ member }) => member),
        value,
      )
      if (place < 0) return answer(false)
      ranking.splice(place, 1)
      return changed(true)
    },
    score: scoreOf,
    get_score: scoreOf,
    rank: (ranking, { value }) => found(ranking, value, (_entry, rank) => rank),
    range: (ranking, { end, start }) =>
      answer(arrayOf(ranking.slice(start, end).map(({ member }) => member))),
    get_top: (ranking, { limit = TOP }) => withScores(ranking.toReversed().slice(0, limit)),
    get_bottom: (ranking, { limit = TOP }) => withScores(ranking.slice(0, limit)),
    get_range: (ranking, { limit, scores: [min, max] }) =>
      withScores(ranking.filter(({ score }) => score >= min && score <= max).slice(0, limit)),
  },
}

/** All kinds of structures, keyed by their names in the wire protocol. */
export const STRUCTURES: ReadonlyMap<string, StructureKind> = new Map(
  Object.entries({
    set,
    list,
    map,
    counter,
    sorted_set: sortedSet,
    queue,
    stack,
  } as unknown as Readonly<Record<string, StructureKind>>),
)
